"""Verifies segment files of Catenary and prints their data, one line of JSON for each block.

    python3 examples/read_segment.py $(ls DATA-DIRECTORY/streams/STREAM/*.{data,packed})

Needs only Python's standard library, and for packs either Python 3.14 or the program zstd. Written from
docs/reference/formats.md, as a reader in any other language could be.
"""
import json
import subprocess
import sys
from hashlib import sha256
from struct import error as StructError, pack, unpack_from

DATA, SEAL = 1, 2
ERASED, LENGTH = 1 << 31, (1 << 30) - 1


def check(condition, message):
    if not condition:
        raise ValueError(message)


def varint(data, at):
    value = shift = 0
    while True:
        value |= (data[at] & 127) << shift
        shift, at = shift + 7, at + 1
        if data[at - 1] < 128:
            return value, at


def fields(message):
    """The last value of each field of a Protobuf message, by number."""
    found, at = {}, 0
    while at < len(message):
        tag, at = varint(message, at)
        value, at = varint(message, at)
        check(tag & 7 in (0, 2), f"wire type {tag & 7}")
        if tag & 7 == 2:
            value, at = message[at:at + value], at + value
        found[tag >> 3] = value
    return found


def optional(data, at):
    length, at = varint(data, at)
    return (None, at) if length == 0 else (data[at:at + length - 1], at + length - 1)


def text(data):
    return None if data is None else data.decode("utf-8", "backslashreplace")


def record(data):
    """The parts of a record: `data` of a stream whose content is records."""
    key, at = optional(data, 7 if data[0] & 2 else 1)
    count, at = varint(data, at)
    headers = []
    for _ in range(count):
        length, at = varint(data, at)
        name = text(data[at:at + length])
        value, at = optional(data, at + length)
        headers.append([name, text(value)])
    own = {"recordTime": int.from_bytes(data[1:7], "little")} if data[0] & 2 else {}
    return {**own, "key": text(key), "headers": headers, "value": None if data[0] & 1 else text(data[at:])}


def blocks(frame, prev_hash):
    """Each block's height, data (None if it was erased) and hash."""
    kind, flags, count, height = frame[4], frame[5], *unpack_from("<IQ", frame, 12)
    sequence, = unpack_from("<Q", frame, 48)
    at = 128
    for index in range(count):
        length, = unpack_from("<I", frame, at)
        own = sequence + index if sequence else 0
        at += 4
        if flags & 1:
            own, = unpack_from("<Q", frame, at)
            at += 8
        size = length & LENGTH
        salt = max(16, 32 - size) if kind == DATA else 0
        body = frame[at:at + salt + size]
        data_hash = body[:32] if length & ERASED else sha256(body).digest()
        # the frame's producer and time, then what differs from block to block
        header = data_hash + frame[32:48] + frame[24:32] + pack("<QQII", height + index, own, kind, size) + prev_hash
        prev_hash = sha256(header).digest()
        yield height + index, None if length & ERASED else body[salt:], prev_hash
        at += salt + size
    check(len(frame) - at < 8 and not any(frame[at:]), "wrong padding")


def unzstd(data):
    try:
        from compression.zstd import decompress
        return decompress(data)
    except ImportError:
        done = subprocess.run(["zstd", "-d"], input=data, capture_output=True)
        check(done.returncode == 0, "a pack is damaged")
        return done.stdout


def xor(a, b):
    return bytes(x ^ y for x, y in zip(a, b))


def double(byte):
    """The product with 2 in AES's field."""
    return byte << 1 ^ (0x11B if byte & 128 else 0)


POWERS = [1]
while len(POWERS) < 255:
    POWERS.append(POWERS[-1] ^ double(POWERS[-1]))
INVERSES = {0: 0, **{power: POWERS[-exponent] for exponent, power in enumerate(POWERS)}}
SBOX = [(y ^ y >> 8 ^ 0x63) & 255 for y in (x ^ x << 1 ^ x << 2 ^ x << 3 ^ x << 4 for _, x in sorted(INVERSES.items()))]


def aes(key, block):
    """AES-128 of one block (FIPS 197), which the standard library lacks."""
    state, constant = xor(key, block), 1
    for last in [False] * 9 + [True]:
        key = [*xor(key, [SBOX[key[13]] ^ constant, SBOX[key[14]], SBOX[key[15]], SBOX[key[12]]]), *key[4:]]
        for at in range(4, 16):
            key[at] ^= key[at - 4]
        s = [SBOX[state[5 * at % 16]] for at in range(16)]
        column = [[s[at & 12 | at + step & 3] for step in range(4)] for at in range(16)]
        state = xor(key, s if last else [double(a ^ b) ^ b ^ c ^ d for a, b, c, d in column])
        constant = double(constant)
    return state


def salts(seed, count):
    found, last = [aes(seed, index.to_bytes(16, "little")) for index in range(count - 1)], seed
    for salt in found:
        last = xor(last, salt)
    return found + [last]


def encoded(value):
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + encoded(value >> 7)


def kafka_records(data):
    """The time's delta, the key, the value and the headers of each record of a batch."""
    at = 0

    def number():
        nonlocal at
        value, at = varint(data, at)
        return value >> 1 ^ -(value & 1)

    def field():
        nonlocal at
        length = number()
        at += max(0, length)
        return None if length < 0 else data[at - length:at]

    while at < len(data):
        _length, _attributes, delta, _offset = number(), number(), number(), number()
        yield delta, field(), field(), [(field(), field()) for _ in range(number())]


def as_record(time, key, value, headers):
    def nullable(data):
        return b"\0" if data is None else encoded(len(data) + 1) + data

    return b"".join([
        bytes([(value is None) | (time is not None) << 1]), b"" if time is None else time.to_bytes(6, "little"),
        nullable(key), encoded(len(headers)), *(encoded(len(name)) + name + nullable(own) for name, own in headers),
        value or b""
    ])


def unpacked(stored):
    """The frames of a pack. Their hashes are checked later, so its checksum isn't."""
    form, _codec, is_compressed = stored[4:7]
    height, _, side_bytes = unpack_from("<QII", stored, 16)
    side, batch = stored[36:36 + side_bytes], stored[36 + side_bytes:]
    side = unzstd(side) if is_compressed else side
    if form == 0:
        return side
    base_time, = unpack_from(">q", batch, 27)
    records, frames, before, at = kafka_records(unzstd(batch[61:])), [], bytes(96), 0
    while at < len(side):
        count, flags = unpack_from("<HB", side, at)
        own = xor(side[at + 3:at + 99], before[:32] + before[64:] + bytes(32))
        at += 99 + 16 * (1 if flags & 1 else count)
        body = bytearray()
        for salt in salts(side[at - 16:at], count) if flags & 1 else [side[at - 16 * n:][:16] for n in range(count, 0, -1)]:
            delta, key, value, headers = next(records, (0, None, b"", []))
            data = value if form == 1 else as_record(base_time + delta if flags & 2 else None, key, value, headers)
            body += pack("<I", len(data)) + salt.ljust(32 - len(data), b"\0") + data
        body += bytes(-len(body) % 8)
        frames.append(pack("<4sB3xIIQ", b"CTN2", DATA, 128 + len(body), count, height) + own[:32] + bytes(8) + own[32:] + body)
        before, height = own, height + count
    return b"".join(frames)


def frames_of(content, at):
    while any(content[at:at + 8]):
        check(content[at:at + 4] in (b"CTN2", b"CTNP"), f"no frame at {at}")
        stored = content[at:at + unpack_from("<I", content, at + 8)[0]]
        yield from frames_of(unpacked(stored), 0) if stored[:4] == b"CTNP" else [stored]
        at += len(stored)


def read(path, last_hash):
    """Prints the data of a file, and returns the hash of its last block: the id of the next segment."""
    with open(path, "rb") as file:
        content = file.read()
    magic, version, header_bytes = unpack_from("<4sII", content)
    check((magic, version) == (b"CTNS", 2), "not a segment file of version 2")
    descriptor_bytes, = unpack_from("<I", content, 104)
    end = 112 + descriptor_bytes
    check(sha256(content[:end]).digest() == content[end:end + 32], "the header is damaged")
    settings = fields(fields(content[112:end])[10])
    segment = content[48:80]
    height, hash_ = unpack_from("<Q", content, 88)[0], segment
    check(last_hash is None or last_hash == segment, "doesn't follow the previous file")

    for frame in frames_of(content, header_bytes):
        check(unpack_from("<Q", frame, 16)[0] == height and frame[64:96] == hash_, f"a gap at height {height}")
        found = list(blocks(frame, hash_))
        check(found[-1][2] == frame[96:128], f"the chain is broken at height {height}")
        for height, data, hash_ in found:
            if frame[4] == DATA:
                shown = record(data) if data and settings.get(10) == b"records" else {"data": text(data)}
                print(json.dumps({"height": height, "time": unpack_from("<Q", frame, 24)[0], **shown}, ensure_ascii=False))
        if frame[4] == SEAL:  # in a packed file and in an archive, more follows
            return hash_
        height += 1
    return None


last_hash = None
for path in sys.argv[1:]:
    try:
        last_hash = read(path, last_hash)
    except ValueError as error:
        sys.exit(f"{path}: {error}")
    except (StructError, IndexError):
        sys.exit(f"{path}: a length points beyond the end of the data")
