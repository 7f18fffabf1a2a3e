"""Sends random requests to a served volume through libnbd, and compares it with a model.

Usage: volume_model.py SOCKET sparse|default STEPS. The volume must be new.
"""

import random
import sys

import nbd

BLOCK = 4096  # of the file system that stores the volume

socket, kind, steps = sys.argv[1], sys.argv[2], int(sys.argv[3])
sparse = kind == "sparse"
rng = random.Random(1)


def connect():
    handle = nbd.NBD()
    handle.add_meta_context(nbd.CONTEXT_BASE_ALLOCATION)
    handle.connect_unix(socket)
    assert handle.can_trim() == sparse
    assert handle.can_meta_context(nbd.CONTEXT_BASE_ALLOCATION) == sparse
    # This lets it send a trim that was not offered.
    handle.set_strict_mode(handle.get_strict_mode() & ~nbd.STRICT_COMMANDS)
    return handle


handles = [connect(), connect()]
size = handles[0].get_size()
model = bytearray(size)
stored = set()  # the blocks that may take space; all others must be reported as holes
seen = {"hole": 0, "data": 0}


def touched(offset, length):
    return range(offset // BLOCK, (offset + length - 1) // BLOCK + 1)


def covered(offset, length):
    return range((offset + BLOCK - 1) // BLOCK, (offset + length) // BLOCK)


def store(offset, data):
    model[offset : offset + len(data)] = data
    stored.update(touched(offset, len(data)))


def release(offset, length):
    store(offset, bytes(length))
    stored.difference_update(covered(offset, length))


def write(handle, offset, length):
    data = rng.randbytes(length)
    handle.pwrite(data, offset)
    store(offset, data)


def zero(handle, offset, length):
    handle.zero(length, offset)
    release(offset, length)


def zero_without_hole(handle, offset, length):
    handle.zero(length, offset, nbd.CMD_FLAG_NO_HOLE)
    store(offset, bytes(length))


def trim(handle, offset, length):
    handle.trim(length, offset)
    release(offset, length)


def read(handle, offset, length):
    assert handle.pread(length, offset) == model[offset : offset + length], "wrong data"


def block_status(handle, offset, length):
    flags = rng.choice([0, nbd.CMD_FLAG_REQ_ONE])
    entries = []
    handle.block_status(length, offset, lambda context, at, found, error: entries.extend(found), flags)
    extents = list(zip(entries[::2], entries[1::2]))
    assert extents and sum(entries[::2]) <= length, extents
    assert len(extents) == 1 if flags else sum(entries[::2]) == length, extents

    for run, state in extents:
        assert run > 0 and state in (0, nbd.STATE_HOLE | nbd.STATE_ZERO), extents
        if state:
            assert model[offset : offset + run] == bytes(run), f"the hole at {offset} hides data"
        else:
            assert stored.issuperset(touched(offset, run)), f"the data at {offset} hides a hole"
        seen["hole" if state else "data"] += 1
        offset += run


requests = [write, write, zero, zero_without_hole, trim, read, read]
if sparse:
    requests += [block_status, block_status]

for step in range(steps):
    alignment = rng.choice([1, 512, 4096])
    offset = rng.randrange(size) // alignment * alignment
    length = min(rng.randint(1, 1 << rng.randrange(20)) + alignment - 1, size - offset)
    length = length // alignment * alignment or length
    request = rng.choice(requests)
    try:
        request(rng.choice(handles), offset, length)
    except (AssertionError, nbd.Error) as error:
        sys.exit(f"step {step}, {request.__name__} of {length} bytes at {offset}: {error}")

read(handles[0], 0, size)
assert not sparse or min(seen.values()) > 0, seen
print(f"{steps} requests agree with the model; extents: {seen}")
for handle in handles:
    handle.shutdown()
