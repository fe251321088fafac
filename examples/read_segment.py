"""Verifies segment files of Catenary and prints their data, one line of JSON for each block.

    python3 examples/read_segment.py DATA-DIRECTORY/streams/*/*.data

Needs only Python's standard library. Written from docs/reference/formats.md, as a reader in any other
language could be.
"""
import json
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
    segment, at = content[48:80], header_bytes
    height, hash_ = unpack_from("<Q", content, 88)[0], segment
    check(last_hash is None or last_hash == segment, "doesn't follow the previous file")

    frame = bytes(8)
    while frame[4] != SEAL and any(content[at:at + 8]):  # in an archive, more follows the seal
        check(content[at:at + 4] == b"CTN2", f"no frame at {at}")
        frame = content[at:at + unpack_from("<I", content, at + 8)[0]]
        check(unpack_from("<Q", frame, 16)[0] == height and frame[64:96] == hash_, f"a gap at height {height}")
        found = list(blocks(frame, hash_))
        check(found[-1][2] == frame[96:128], f"the chain is broken at height {height}")
        for height, data, hash_ in found:
            if frame[4] == DATA:
                shown = record(data) if data and settings.get(10) == b"records" else {"data": text(data)}
                print(json.dumps({"height": height, "time": unpack_from("<Q", frame, 24)[0], **shown}, ensure_ascii=False))
        height, at = height + 1, at + len(frame)
    return hash_ if frame[4] == SEAL else None


last_hash = None
for path in sys.argv[1:]:
    try:
        last_hash = read(path, last_hash)
    except ValueError as error:
        sys.exit(f"{path}: {error}")
    except StructError:
        sys.exit(f"{path}: a length points beyond the end of the data")
