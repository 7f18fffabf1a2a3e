"""The groups of TAE3: ristretto255 from libsodium, and BLS12-381 from the curves and pairings of PARI.

Nothing here takes constant time. Results are cached, since many vectors share their keys.
"""
import ctypes
import hashlib
from dataclasses import dataclass
from functools import cache

import cypari2

from notation import Invalid, concat, number, pieces, succeeds, u8, u16, xor, zeros

__all__ = ["G", "G1", "G2", "encode", "decode", "scalar", "to_scalar",
           "DERIVE_ELEMENT", "HASH_TO_G", "HASH_TO_G1", "BLS_VERIFY"]


@dataclass(frozen=True)
class Point:
    group: object
    value: object

    def __add__(self, other): return Point(self.group, self.group.add(self.value, other.value))
    def __sub__(self, other): return self + -1 * other
    def __rmul__(self, a): return Point(self.group, self.group.multiply(a % self.group.order, self.value))

    def __radd__(self, start):
        assert start == 0  # with which sum begins
        return self


def encode(point): return point.group.encode(point.value)
def scalar(group, a): return (a % group.order).to_bytes(32, group.endian)


@cache
def decode(group, data):
    value = group.decode(data) if len(data) == group.size else None
    if value is None or group.encode(value) != data:
        raise Invalid("not a point")
    return Point(group, value)


def to_scalar(group, data):
    a = int.from_bytes(data, group.endian)
    if len(data) != 32 or a >= group.order:
        raise Invalid("not a scalar")
    return a


def expand_message_xmd(hash_function, data, dst, length):
    """RFC 9380, 5.3.1."""
    dst += u8(len(dst))
    first = hash_function(zeros(hash_function().block_size) + data + u16(length) + u8(0) + dst).digest()
    blocks = [zeros(len(first))]
    for k in range(1, length // len(first) + 1):
        blocks.append(hash_function(xor(first, blocks[-1]) + u8(k) + dst).digest())
    return concat(blocks[1:])


libsodium = ctypes.CDLL("libsodium.so.23")
assert libsodium.sodium_init() >= 0


def sodium(name, *arguments):
    # A multiplication returns -1 for the neutral element, whose encoding is the zeros of the buffer.
    result = ctypes.create_string_buffer(32)
    getattr(libsodium, name)(result, *arguments)
    return result.raw


class Ristretto:
    """A value is a point's encoding."""
    order, size, endian = 2 ** 252 + 27742317777372353535851937790883648493, 32, "little"

    def __init__(self):
        self.zero = Point(self, zeros(32))
        self.generator = Point(self, sodium("crypto_scalarmult_ristretto255_base", scalar(self, 1)))

    def add(self, a, b): return sodium("crypto_core_ristretto255_add", a, b)
    def multiply(self, a, value): return sodium("crypto_scalarmult_ristretto255", scalar(self, a), value)
    def encode(self, value): return value

    def decode(self, data):
        # This version of libsodium ignores the highest bit.
        return data if data[31] < 0x80 and libsodium.crypto_core_ristretto255_is_valid_point(data) else None


G = Ristretto()


def DERIVE_ELEMENT(data): return Point(G, sodium("crypto_core_ristretto255_from_hash", data))
def HASH_TO_G(data, dst): return DERIVE_ELEMENT(expand_message_xmd(hashlib.sha512, data, dst, 64))


pari = cypari2.Pari()
PARAMETER = -0xd201000000010000
ORDER = PARAMETER ** 4 - PARAMETER ** 2 + 1
PRIME = (PARAMETER - 1) ** 2 * ORDER // 3 + PARAMETER
NEUTRAL = pari([0])


class Curve:
    """The subgroup of prime order of y^2 = x^3 + b. `basis` is that of its field, highest power first."""
    order, endian = ORDER, "big"

    def __init__(self, basis, b, generator):
        self.basis, self.size, self.curve = basis, 48 * len(basis), pari.ellinit([0, b])
        self.zero, self.generator = Point(self, NEUTRAL), Point(self, self.decode(bytes.fromhex(generator)))

    def add(self, a, b): return pari.elladd(self.curve, a, b)

    @cache
    def multiply(self, a, value): return pari.ellmul(self.curve, value, a)

    def coordinates(self, element):
        return [int(c) for c in pari.Vec(pari("e -> e.pol")(element), -len(self.basis))]

    def is_larger(self, y): return self.coordinates(y) > self.coordinates(-y)

    def encode(self, value):
        # The three highest bits say: compressed, neutral, and the larger of the two y.
        if value == NEUTRAL:
            return u8(0xc0) + zeros(self.size - 1)
        x = concat(c.to_bytes(48, "big") for c in self.coordinates(value[0]))
        return u8(x[0] | 0x80 | 0x20 * self.is_larger(value[1])) + x[1:]

    def decode(self, data):
        if data[0] & 0x40:
            return NEUTRAL
        x = sum(number(c) * unit for c, unit in zip(pieces(u8(data[0] & 0x1f) + data[1:], 48), self.basis))
        for y in pari.ellordinate(self.curve, x):
            if self.is_larger(y) == bool(data[0] & 0x20) and self.multiply(ORDER, pari([x, y])) == NEUTRAL:
                return pari([x, y])
        return None


ONE = pari.ffgen(PRIME) ** 0
I = pari.ffgen(pari(f"Mod(1, {PRIME}) * (i^2 + 1)"))
W = pari.ffgen(pari(f"Mod(1, {PRIME}) * (w^12 - 2 * w^6 + 2)"))  # w^6 = 1 + i
G1 = Curve([ONE], 4 * ONE,
           "97f1d3a73197d7942695638c4fa9ac0fc3688c4f9774b905a14e3a3f171bac586c55e83ff97a1aeffb3af00adb22c6bb")
G2 = Curve([I, I ** 0], 4 * (1 + I),
           "93e02b6052719f607dacd3a088274f65596bd0d09920b61ab5da61bbdc7f5049334cf11213945d57e5ac7d055d042b7e"
           "024aa2b2f08f0a91260805272dc51051c6e47ad4fa403b02b4510b647ae3d1770bac0326a805bbefd48056c8c121bdb8")

# RFC 9380, 8.8.1, maps to another curve first, and from there by an isogeny of degree 11. The kernel of that
# isogeny is the other curve's only subgroup of order 11, so PARI can derive the RFC's tables.
SWU_A = 0x144698a3b8e9433d693a02c96d4982b0ea985383ee66a8d8e8981aefd881ac98936f8da0e0f97f5cf428082d584c1d * ONE
SWU_B = 0x12e2908d11688030018b12e8753eee3b2016c1f0f24f4070a0b9c14fcef35ef55a23215a316ceaa5d1cc48e98e172be0 * ONE
SWU_CURVE = pari.ellinit([SWU_A, SWU_B])


def simplified_swu(u):
    """RFC 9380, 6.6.2, with Z = 11. It omits the exceptional case, which no hash reaches."""
    z = 11 * (u * ONE) ** 2
    x = -SWU_B / SWU_A * (1 + 1 / (z * z + z))
    x = x if pari.ellordinate(SWU_CURVE, x) else z * x
    [y] = [y for y in pari.ellordinate(SWU_CURVE, x) if G1.coordinates(y)[0] % 2 == u % 2]
    return pari([x, y])


KERNEL = pari.ellmul(SWU_CURVE, simplified_swu(1), (PRIME - PARAMETER) // 11)
assert KERNEL != NEUTRAL
ISOGENY = pari.ellisogeny(SWU_CURVE, KERNEL)[1]


@cache
def HASH_TO_G1(data):
    uniform = expand_message_xmd(hashlib.sha256, data, b"BLS_SIG_BLS12381G1_XMD:SHA-256_SSWU_RO_NUL_", 128)
    both = pari.elladd(SWU_CURVE, *(simplified_swu(number(part) % PRIME) for part in pieces(uniform, 64)))
    x, y = pari.ellisogenyapply(ISOGENY, both)
    return Point(G1, G1.multiply(1 - PARAMETER, pari([x / 11 ** 2, y / 11 ** 3])))


PAIRING_CURVE = pari.ellinit([0, 4 * W ** 0])


def tate(first, second):
    """The Tate pairing of points of G1 and G2, before its final exponentiation."""
    def embed(element):
        high, low = G2.coordinates(element)
        return high * (W ** 6 - 1) + low

    P = [G1.coordinates(c)[0] * W ** 0 for c in first.value]
    Q = [embed(second.value[0]) / W ** 2, embed(second.value[1]) / W ** 3]
    return pari.elltatepairing(PAIRING_CURVE, P, Q, ORDER)


@cache
def BLS_VERIFY(public, data, signature):
    if public == G2.zero or not succeeds(decode, G1, signature) or decode(G1, signature) == G1.zero:
        return False
    quotient = tate(decode(G1, signature), G2.generator) / tate(HASH_TO_G1(data), public)
    return quotient ** ((PRIME ** 12 - 1) // ORDER) == 1
