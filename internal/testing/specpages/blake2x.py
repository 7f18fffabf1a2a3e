"""BLAKE2Xb. hashlib computes its root, but refuses the depth 0 of its output blocks."""
import hashlib
import struct
from math import isqrt

WORD = 2 ** 64
UNKNOWN_LENGTH = 2 ** 32 - 1
IV = [isqrt(prime * WORD ** 2) % WORD for prime in (2, 3, 5, 7, 11, 13, 17, 19)]
SIGMA = ["0123456789abcdef", "ea489fd61c02b753", "b8c052fdae367194", "7931dcbe265a40f8", "905724afe1bc683d",
         "2c6a0b834d75fe19", "c51fed4a0763928b", "db7ec13950f4862a", "6fe9b308c2d714a5", "a2847615fb9e3cd0"]
COLUMNS_AND_DIAGONALS = [(0, 4, 8, 12), (1, 5, 9, 13), (2, 6, 10, 14), (3, 7, 11, 15),
                         (0, 5, 10, 15), (1, 6, 11, 12), (2, 7, 8, 13), (3, 4, 9, 14)]


def rotate(word, bits):
    return (word >> bits | word << (64 - bits)) % WORD


def hash_block(parameters, data):
    """BLAKE2b of at most 128 bytes, with any parameter block."""
    h = [a ^ b for a, b in zip(IV, struct.unpack("<8Q", parameters.ljust(64, b"\0")))]
    message = struct.unpack("<16Q", data.ljust(128, b"\0"))
    v = h + IV
    v[12] ^= len(data)
    v[14] ^= WORD - 1

    for order in SIGMA + SIGMA[:2]:
        words = (message[int(digit, 16)] for digit in order)
        for a, b, c, d in COLUMNS_AND_DIAGONALS:
            for first, second in (32, 24), (16, 63):
                v[a] = (v[a] + v[b] + next(words)) % WORD
                v[d] = rotate(v[d] ^ v[a], first)
                v[c] = (v[c] + v[d]) % WORD
                v[b] = rotate(v[b] ^ v[c], second)

    return struct.pack("<8Q", *(h[k] ^ v[k] ^ v[k + 8] for k in range(8)))


def BLAKE2XB(key):
    root = hashlib.blake2b(key=key, node_offset=UNKNOWN_LENGTH << 32).digest()
    # Digest length, key length, fanout, depth; leaf length, node offset, output length; node depth, inner length.
    return hash_block(struct.pack("<4B3I2B", 64, 0, 0, 0, 64, 0, UNKNOWN_LENGTH, 0, 64), root)
