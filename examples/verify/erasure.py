"""Verifies a file of `catenary stream erasures --statement` without a cluster, and prints its report.

    python3 erasure.py STREAM-ID [RECOVERY-ID...] < FILE

It exits with 0 if the erasures are done, with 2 if only kept data is left, and otherwise with 1. It needs verify.py.
"File of statements" in docs/reference/formats.md has the rules.
"""
import json
import re
import sys
from base64 import b64decode
from datetime import datetime, timedelta, timezone
from functools import reduce

from verify import FILE_LENGTH_MAX, SETTINGS, InvalidProof, _Chain, _check, _check_stream, _has_majority, _has_signed
from verify import _id, _id_text, _input, _Message, _recovery_ids, _sha

EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
LATEST_SECOND = 253402300799
STATES = {"done": "done", "kept": "kept", "waiting": "waiting", "action": "your action"}
MISSING = "its statement is missing. If the node is down, an operator has to start it or remove it"
NOTHING_FOUND = "nothing was found: no record has matched the search. Check its key or header"
NOT_COVERED = "not covered: what consumers, exports, drills and other clusters have stored"
NOT_CHECKED = "not checked: whether the statements are true, and whether there are later erasures"
TYPE = "catenary-erasure-statement"
CERTIFICATE_FIELDS = ("segment", "epoch", "end", "hash", "root", "recovered")
# the number of a field in descriptor.proto
SETTINGS_NAME = 1
# the numbers of the fields in catalog.proto
PEER, PLACES, GROUPS, STREAM, DIGEST, MEMBERS, TIME = 2, 6, 7, 8, 9, 10, 11
NAME, REFERENCE, ERASED_PARTITIONS = 12, 13, 14
KIND, PLACE_NAME, STATE, DETAIL, UNTIL, IS_OWN = 1, 2, 3, 4, 5, 6
# A file of Catenary 0.4.0 lists its statements in this field, and these have other fields: see former.proto.
FORMER_LIST, LEFT, REMOVED = "destroyedBy", 6, 7
DESTROYED = "the nodes have destroyed the data. A statement of 0.4.0 doesn't cover backups or other streams"
NOT_WIPED = "no operator has confirmed that its disk is wiped"


def verify(text, stream_id, recoveries=()):
    """Returns the state of the erasures, and lines with the report and with what it lacks. Raises InvalidProof."""
    try:
        file, accepted = json.loads(text, object_pairs_hook=_without_repeats), _recovery_ids(recoveries)
        _check(file["version"] == 1 and file["streams"], "it has another version, or no streams")
        is_removed = not all(each["genesis"] for each in file["streams"])
        _check(not is_removed, "its stream is removed, so nothing ties the signers to the stream's id")
        chains = [_Chain(each, accepted) for each in file["streams"]]
        listed = FORMER_LIST if FORMER_LIST in file["streams"][0] else "statements"
        partitions = [_statements(each, listed, chain, _id(stream_id)) for each, chain in zip(file["streams"], chains)]
        _check_has_all(partitions)
        # People read the file itself, so it must have nothing but what was verified.
        streams = [_stream_json(listed, *each) for each in zip(file["streams"], chains, partitions)]
        verified = dict(type=TYPE, version=1, streams=streams)
        if listed == FORMER_LIST:
            state, lines = _former_report(partitions, [each["name"] for each in streams])
        else:
            state, lines = _report(partitions)
            verified["report"] = lines
        _check(file == verified, "its text does not match what the nodes have signed")
        return state, [*lines, NOT_CHECKED]
    except InvalidProof:
        raise
    except (ValueError, LookupError, TypeError, AttributeError, OverflowError, RecursionError) as error:
        raise InvalidProof(f"it is malformed: {error!r}") from error


def _without_repeats(pairs):
    """Rejects a repeated field, of which a person could read the one that a program ignores."""
    _check(len(dict(pairs)) == len(pairs), "it repeats a field")
    return dict(pairs)


def _check_has_all(partitions):
    """Rejects a file without one of the partitions that have such erasures, which may be unfinished there."""
    stated = max(each.one(ERASED_PARTITIONS, 0) for partition in partitions for each in partition)
    erased = [partition for partition in partitions if all(each.one(ERASED_PARTITIONS) for each in partition)]
    lacking = stated - len({partition[0].one(STREAM) for partition in erased})
    _check(lacking <= 0, f"it lacks {lacking} of the partitions that have such erasures")


def _statements(fields, listed, chain, expected):
    """Returns the statements about one partition, once the stream's id vouches for their signers."""
    _check_stream(chain, fields, expected, chain.recoveries)
    _check("earlierErasures" not in fields, "it is one of an archive's files, and doesn't list the earlier erasures")
    rows = [json.dumps(_row(each), separators=(",", ":")).encode() for each in fields["erasures"]]
    digest = _sha(b"[", b",".join(rows), b"]") if listed == FORMER_LIST else reduce(_sha, rows, bytes(32))
    statements = []
    for entry in fields[listed]:
        signed = _Message(b64decode(entry["statement"], validate=True))
        statement = _Message(signed.one(1))
        peer = _text(statement, PEER)
        _check(_has_signed(peer, b"catenary/erased/1" + signed.one(1), signed.one(2)), f"{peer} hasn't signed")
        is_same = (statement.one(STREAM), statement.one(DIGEST)) == (chain.stream, digest)
        _check(is_same, f"the statement of {peer} is about other erasures than the file lists")
        statements.append(statement)
    signers = {_text(each, PEER) for each in statements}
    _check(len(signers) == len(statements), "it has several statements of one node")
    _check(_has_majority(chain.last, signers), "its signers don't include a majority of the stream's last shards")
    return statements


def _row(erasure):
    time = datetime.fromisoformat(erasure["requestedAt"].replace("Z", "+00:00"))
    spans = [[int(number) for number in span.split("-")] for span in erasure["heights"].split(", ") if span]
    ms = (time - EPOCH) // timedelta(milliseconds=1)
    return [erasure["erasure"], erasure["reference"], erasure["requestedBy"], ms, [[s[0], s[-1] + 1] for s in spans]]


def _stream_json(listed, fields, chain, statements):
    """Returns what the file must have for one partition."""
    result = dict(
        name=_text(_Message(chain.first.descriptor.one(SETTINGS)), SETTINGS_NAME),
        stream=_id_text(chain.stream).decode(),
        erasures=[_erasure_json(*_row(each)) for each in fields["erasures"]],
        **_chain_json(fields),
    )
    result[listed] = [
        dict(node=_text(each, PEER), statedAt=_time_text(each.one(TIME, 0) // 1000), statement=entry["statement"])
        for each, entry in zip(statements, fields[listed])
    ]
    if "link" in fields:
        result["link"] = _chain_json(fields["link"]) | _signatures_json(fields["link"])
    return result


def _erasure_json(height, reference, by, ms, spans):
    heights = ", ".join(f"{start}" if end == start + 1 else f"{start}-{end - 1}" for start, end in spans)
    return dict(erasure=height, reference=reference, requestedBy=by, requestedAt=_time_text(ms), heights=heights)


def _chain_json(fields):
    seals = []
    for seal in fields["seals"]:
        certificate = _only(seal["certificate"], CERTIFICATE_FIELDS) | _signatures_json(seal["certificate"])
        seals.append(dict(frame=seal["frame"], certificate=certificate))
    return dict(genesis=fields["genesis"], seals=seals)


def _signatures_json(fields):
    return dict(signatures=[_only(each, ("peerId", "incarnation", "signature")) for each in fields["signatures"]])


def _only(fields, names):
    """Returns the fields with these names, unless they contain further fields."""
    return {name: value for name, value in fields.items() if name in names and not isinstance(value, (dict, list))}


def _time_text(ms):
    return (EPOCH + timedelta(milliseconds=ms)).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _report(partitions):
    statements = [each for partition in partitions for each in partition]
    _check(len({each.one(REFERENCE) for each in statements}) == 1, "its statements are about different references")
    name = ", ".join(sorted({_text(each, NAME) for each in statements}))
    groups = sorted({group.decode() for each in statements for group in each.all(GROUPS)})
    return _lines(name, statements[0].one(REFERENCE), groups, _places(statements, _missing(partitions)))


def _former_report(partitions, names):
    places = {}
    for name, statements in zip(names, partitions):
        missing = {peer.decode() for each in statements for peer in each.all(MEMBERS)}
        missing -= {_text(each, PEER) for each in statements}
        if not missing and not any(each.all(LEFT) for each in statements):
            places[name, "done", DESTROYED, None] = set()
        for each in statements:
            if each.all(LEFT):
                detail = f"the data is still in {b', '.join(each.all(LEFT)).decode()}"
                places.setdefault((name, "waiting", detail, None), set()).add(_text(each, PEER))
            for peer in each.all(REMOVED):
                places[f"the former node {peer.decode()}", "action", NOT_WIPED, None] = set()
        for peer in sorted(missing):
            places[peer, "waiting", MISSING, None] = set()
    return _lines(", ".join(sorted(set(names))), None, [], places)


def _lines(name, reference, groups, places):
    states = {state for _, state, _, _ in places}
    worst = next((state for state in ("waiting", "action", "kept") if state in states), "done")
    state = "in progress" if worst == "waiting" else STATES[worst]
    title = f"erasures of {name}" if reference is None else f"erasure {reference.decode()} of {name}"
    readers = f". These groups read {name}: {', '.join(groups)}" if groups else ""
    ordered = sorted(places.items(), key=lambda item: list(STATES).index(item[0][1]))
    first = [NOTHING_FOUND] if any(detail == NOTHING_FOUND for _, _, detail, _ in places) else []
    listed = [_line(*place, nodes) for place, nodes in ordered if place[2] != NOTHING_FOUND]
    lines = [*first, f"{title}: {state}", *listed, NOT_COVERED + readers]
    return state, [re.sub(r"[\x00-\x1f\x7f-\x9f]", "?", line) for line in lines]


def _missing(partitions):
    """Returns the names of the members that lack a statement about some partition."""
    names = set()
    for statements in partitions:
        signers = {_text(each, PEER) for each in statements}
        names |= {name for each in statements for peer, name in _members(each) if peer not in signers}
    return sorted(names)


def _places(statements, missing):
    """Returns the names of the nodes for each distinct place: its name, state, detail and time."""
    stated = [(each, _Message(place)) for each in statements for place in each.all(PLACES)]
    unfinished = {_text(place, PLACE_NAME) for _, place in stated if _text(place, STATE) != "done"}
    places = {}
    for statement, place in stated:
        name, state, peer = _text(place, PLACE_NAME), _text(place, STATE), _text(statement, PEER)
        if state == "done" and (name in unfinished or (missing and _text(place, KIND) != "backup")):
            continue
        nodes = places.setdefault((name, state, _text(place, DETAIL), place.one(UNTIL)), set())
        if place.one(IS_OWN):
            nodes.add(next((node for member, node in _members(statement) if member == peer), peer))
    for name in missing:
        places.setdefault((name, "waiting", MISSING, None), set())
    return places


def _line(name, state, detail, until, nodes):
    where = f"{name} on {', '.join(sorted(nodes))}" if nodes else name
    if until is not None:
        time = EPOCH + timedelta(seconds=min(until // 10**6, LATEST_SECOND))
        detail += f", until {time:%Y-%m-%dT%H:%M:%SZ}"
    return f"  {STATES[state]:11}  {where}: {detail}"


def _members(statement):
    return [(_text(member, 1), _text(member, 2)) for member in map(_Message, statement.all(MEMBERS))]


def _text(message, number):
    return message.one(number, b"").decode()


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    try:
        result, report = verify(_input().read(FILE_LENGTH_MAX), sys.argv[1], sys.argv[2:])
    except InvalidProof as error:
        sys.exit(f"The file is invalid: {error}")
    print(*report, sep="\n")
    sys.exit({"done": 0, "kept": 2}.get(result, 1))
