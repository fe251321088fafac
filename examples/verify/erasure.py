"""Verifies a file of `catenary stream erasures --statement` without a cluster, and prints its report.

    python3 erasure.py STREAM-ID [RECOVERY-ID...] [--recovery-key PEER-ID]... < FILE

It exits with 0 if the erasures are done, with 2 if only kept data is left, and otherwise with 1. It needs verify.py.
"File of statements" in docs/reference/formats.md has the rules.
"""

import json
import re
import sys
from base64 import b64decode
from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from functools import reduce
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING or __package__:
    from . import verify as proofs
else:
    import verify as proofs

Chain = proofs.Chain
Fields = proofs.Fields
Message = proofs.Message
check = proofs.check
Partitions = list[list[Message]]
# the nodes of each place, by its name, state, detail and time
Places = dict[tuple[str, str, str, int | None], set[str]]
Report = tuple[str, list[str]]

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


def verify(text: str, stream_id: str, recoveries: Iterable[str] = (), recovery_keys: Iterable[str] = ()) -> Report:
    """Returns the state of the erasures, and lines with the report and with what it lacks. Raises InvalidProof."""
    with proofs.rejecting_malformed():
        file, trust = json.loads(text, object_pairs_hook=_without_repeats), proofs.trust_in(recoveries, recovery_keys)
        check(file["version"] == 1 and file["streams"], "it has another version, or no streams")
        is_removed = not all(each["genesis"] for each in file["streams"])
        check(not is_removed, "its stream is removed, so nothing ties the signers to the stream's id")
        chains = [Chain(each, trust) for each in file["streams"]]
        listed = FORMER_LIST if FORMER_LIST in file["streams"][0] else "statements"
        partitions, accepted = [], []
        for each, chain in zip(file["streams"], chains, strict=True):
            accepted += chain.recoveries + proofs.check_stream(chain, each, proofs.parse_id(stream_id))
            partitions.append(_statements(each, listed, chain))
        _check_has_all(partitions)
        # People read the file itself, so it must have nothing but what was verified.
        streams = [_stream_json(listed, *each) for each in zip(file["streams"], chains, partitions, strict=True)]
        verified: Fields = dict(type=TYPE, version=1, streams=streams)
        if listed == FORMER_LIST:
            state, lines = _former_report(partitions, [each["name"] for each in streams])
        else:
            state, lines = _report(partitions)
            verified["report"] = lines
        check(file == verified, "its text does not match what the nodes have signed")
        return state, [*lines, *map(str, dict.fromkeys(accepted)), NOT_CHECKED]


def _without_repeats(pairs: list[tuple[str, Any]]) -> Fields:
    """Rejects a repeated field, of which a person could read the one that a program ignores."""
    check(len(dict(pairs)) == len(pairs), "it repeats a field")
    return dict(pairs)


def _check_has_all(partitions: Partitions) -> None:
    """Rejects a file without one of the partitions that have such erasures, which may be unfinished there."""
    stated = max(each.one(ERASED_PARTITIONS, 0) for partition in partitions for each in partition)
    erased = [partition for partition in partitions if all(each.one(ERASED_PARTITIONS) for each in partition)]
    lacking = stated - len({partition[0].one(STREAM) for partition in erased})
    check(lacking <= 0, f"it lacks {lacking} of the partitions that have such erasures")


def _statements(fields: Fields, listed: str, chain: Chain) -> list[Message]:
    """Returns the statements about one partition, once its chain vouches for their signers."""
    check("earlierErasures" not in fields, "it is one of an archive's files, and doesn't list the earlier erasures")
    rows = [json.dumps(_row(each), separators=(",", ":")).encode() for each in fields["erasures"]]
    digest = proofs.sha(b"[", b",".join(rows), b"]") if listed == FORMER_LIST else reduce(proofs.sha, rows, bytes(32))
    statements = []
    for entry in fields[listed]:
        signed = Message(b64decode(entry["statement"], validate=True))
        statement = Message(signed.one(1))
        peer = _text(statement, PEER)
        check(proofs.has_signed(peer, b"catenary/erased/1" + signed.one(1), signed.one(2)), f"{peer} hasn't signed")
        is_same = (statement.one(STREAM), statement.one(DIGEST)) == (chain.stream, digest)
        check(is_same, f"the statement of {peer} is about other erasures than the file lists")
        statements.append(statement)
    signers = {_text(each, PEER) for each in statements}
    check(len(signers) == len(statements), "it has several statements of one node")
    check(proofs.has_majority(chain.last, signers), "its signers don't include a majority of the stream's last shards")
    return statements


def _row(erasure: Fields) -> list[Any]:
    time = datetime.fromisoformat(erasure["requestedAt"])
    spans = [[int(number) for number in span.split("-")] for span in erasure["heights"].split(", ") if span]
    ms = (time - proofs.EPOCH) // timedelta(milliseconds=1)
    return [erasure["erasure"], erasure["reference"], erasure["requestedBy"], ms, [[s[0], s[-1] + 1] for s in spans]]


def _stream_json(listed: str, fields: Fields, chain: Chain, statements: list[Message]) -> Fields:
    """Returns what the file must have for one partition."""
    result: Fields = dict(
        name=_text(Message(chain.first.descriptor.one(proofs.SETTINGS)), SETTINGS_NAME),
        stream=proofs.id_text(chain.stream),
        erasures=[_erasure_json(*_row(each)) for each in fields["erasures"]],
        **_chain_json(fields),
    )
    result[listed] = [
        dict(node=_text(each, PEER), statedAt=_time_text(each.one(TIME, 0) // 1000), statement=entry["statement"])
        for each, entry in zip(statements, fields[listed], strict=True)
    ]
    if "link" in fields:
        result["link"] = _chain_json(fields["link"]) | _signatures_json(fields["link"])
    return result


def _erasure_json(height: int, reference: str, by: str, ms: int, spans: list[list[int]]) -> Fields:
    heights = ", ".join(f"{start}" if end == start + 1 else f"{start}-{end - 1}" for start, end in spans)
    return dict(erasure=height, reference=reference, requestedBy=by, requestedAt=_time_text(ms), heights=heights)


def _chain_json(fields: Fields) -> Fields:
    seals = []
    for seal in fields["seals"]:
        certificate = _only(seal["certificate"], CERTIFICATE_FIELDS) | _signatures_json(seal["certificate"])
        seals.append(dict(frame=seal["frame"], certificate=certificate))
    return dict(genesis=fields["genesis"], seals=seals)


def _signatures_json(fields: Fields) -> Fields:
    return dict(signatures=[_only(each, ("peerId", "incarnation", "signature")) for each in fields["signatures"]])


def _only(fields: Fields, names: tuple[str, ...]) -> Fields:
    """Returns the fields with these names, unless they contain further fields."""
    return {name: value for name, value in fields.items() if name in names and not isinstance(value, (dict, list))}


def _time_text(ms: int) -> str:
    return (proofs.EPOCH + timedelta(milliseconds=ms)).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _report(partitions: Partitions) -> Report:
    statements = [each for partition in partitions for each in partition]
    check(len({each.one(REFERENCE) for each in statements}) == 1, "its statements are about different references")
    name = ", ".join(sorted({_text(each, NAME) for each in statements}))
    groups = sorted({group.decode() for each in statements for group in each.all(GROUPS)})
    return _lines(name, statements[0].one(REFERENCE), groups, _places(statements, _missing(partitions)))


def _former_report(partitions: Partitions, names: list[str]) -> Report:
    places: Places = {}
    for name, statements in zip(names, partitions, strict=True):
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


def _lines(name: str, reference: bytes | None, groups: list[str], places: Places) -> Report:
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


def _missing(partitions: Partitions) -> list[str]:
    """Returns the names of the members that lack a statement about some partition."""
    names = set()
    for statements in partitions:
        signers = {_text(each, PEER) for each in statements}
        names |= {name for each in statements for peer, name in _members(each) if peer not in signers}
    return sorted(names)


def _places(statements: list[Message], missing: list[str]) -> Places:
    """Returns the names of the nodes for each distinct place: its name, state, detail and time."""
    stated = [(each, Message(place)) for each in statements for place in each.all(PLACES)]
    unfinished = {_text(place, PLACE_NAME) for _, place in stated if _text(place, STATE) != "done"}
    places: Places = {}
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


def _line(name: str, state: str, detail: str, until: int | None, nodes: set[str]) -> str:
    where = f"{name} on {', '.join(sorted(nodes))}" if nodes else name
    if until is not None:
        time = proofs.EPOCH + timedelta(seconds=min(until // 10**6, LATEST_SECOND))
        detail += f", until {time:%Y-%m-%dT%H:%M:%SZ}"
    return f"  {STATES[state]:11}  {where}: {detail}"


def _members(statement: Message) -> list[tuple[str, str]]:
    return [(_text(member, 1), _text(member, 2)) for member in map(Message, statement.all(MEMBERS))]


def _text(message: Message, number: int) -> str:
    return str(message.one(number, b""), "utf-8")


def main(arguments: Sequence[str] | None = None, program: str | None = None) -> None:
    parser = proofs.parser_for(__doc__, program)
    parser.add_argument("recoveries", nargs="*", default=[], type=proofs.RECOVERY_IDS)
    try:
        given = parser.parse_intermixed_args(arguments)
    except SystemExit as refusal:  # The parser's code 2 would mean that only kept data is left.
        sys.exit(1 if refusal.code else 0)
    file = proofs.standard_input().read(proofs.FILE_LENGTH_MAX)
    try:
        state, report = verify(file, given.stream_id, given.recoveries, given.recovery_key)
    except proofs.InvalidProof as error:
        sys.exit(f"The file is invalid: {error}")
    print(*report, sep="\n")
    sys.exit({"done": 0, "kept": 2}.get(state, 1))


if __name__ == "__main__":
    main()
