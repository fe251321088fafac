"""Verifies a file of `catenary prove STREAM --from POSITION`, and prints a line of JSON for each record.

    python3 audit.py STREAM-ID --has TOKEN... [--recovery ID]... [--recovery-key PEER-ID]... < PROOFS > records.jsonl

The file must be one chain without a gap, which contains the record of every given token, and the data of every record
that isn't marked as erased. Pass the token that your last audit has printed, and a recent one, each with its own --has.
In the first audit, pass the id of the stream, or of its partition, instead of an earlier token.

Only use the output if the exit code is 0. This program needs verify.py, and keeps one proof in memory at a time.
"""

import gc
import sys
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, TextIO

if TYPE_CHECKING or __package__:
    from . import verify
else:
    import verify

check = verify.check

NOT_CHECKED = "not checked: whether later records or other partitions exist, and whether every event was recorded"


class Audit:
    """Follows the chain through consecutive proofs. Nothing is established until `finish` has returned."""

    def __init__(
        self, stream_id: str, tokens: Iterable[str], recoveries: Iterable[str] = (), recovery_keys: Iterable[str] = ()
    ) -> None:
        self._trusted = (stream_id, tuple(recoveries), tuple(recovery_keys))
        # A token ends with the hash of its record. An id is the hash before a partition's first record.
        self._missing = {verify.parse_id(token[-53:]): token for token in tokens}
        self._found: list[int] = []  # the heights of the given tokens
        self._gaps: list[int] = []
        self._recoveries: dict[str, verify.Recovery] = {}
        self._last: verify.Proven | None = None
        self._last_record: verify.Record | None = None
        self._start = self._records = self._erased = 0

    def add(self, text: str | bytes) -> list[verify.Record]:
        """Verifies the next proof, and returns its records, including the erased ones. Raises InvalidProof."""
        proven = verify.verify_blocks(text, *self._trusted)
        check_is_range(proven)
        if self._last is None:
            self._start = proven.start
            # The hash before the file doesn't count for a token, because any new history could claim to follow it.
            if proven.start == 0 and proven.previous == proven.partition:
                self._missing.pop(proven.partition, None)
        else:
            check_continues(self._last, proven)
            if proven.start > self._last.end:
                self._gaps.append(proven.start)
        check_not_lost(self._last_record, proven)
        check_has_data(proven)

        for digest in self._missing.keys() & proven.hashes:
            # The token's segment ties the chain to the genesis, which decides how the records are decoded.
            if token_of(proven, digest).endswith(self._missing[digest]):
                del self._missing[digest]
                self._found.append(proven.start + proven.hashes.index(digest))
        self._last = proven._replace(records=[], hashes=proven.hashes[-1:])
        self._recoveries |= {recovery.id: recovery for recovery in proven.recoveries}
        if proven.records:
            self._last_record = proven.records[-1]
        self._records += len(proven.records)
        self._erased += sum([record.is_erased for record in proven.records])
        return proven.records

    def finish(self) -> list[str]:
        """Checks that the file had every token. Returns lines that say what was checked, and what wasn't."""
        if self._last is None:
            raise verify.InvalidProof("it is empty")
        first, last, record = self._start, self._last.end - 1, self._last_record
        problem = f"its heights {first} to {last} lack {', '.join(self._missing.values())}"
        check(not self._missing, f"{problem}. Either the history was changed, or the file is too short")

        counts = f"{self._records - self._erased} with data, {self._erased} marked as erased"
        lines = [f"valid: heights {first} to {last}, {counts}", *map(str, self._recoveries.values())]
        if heights := ", ".join(map(str, sorted(self._found))):
            lines.append(f"nothing up to a given token was rewritten since you got it. Their heights: {heights}")
        if first > 0:
            lines.append(f"not checked: the records below height {first}")
        if self._erased > 0:
            lines.append("not checked: the marks of erased records. Compare their heights with your list of erasures")
        lines += [f"not checked: records that a recovery may have lost before height {height}" for height in self._gaps]
        if self._last.settings.one(verify.PARTITIONS, 1) > 1:
            lines.append(f"not checked: the other partitions. This is {verify.id_text(self._last.partition)}")
        unfixed = max(self._found, default=first - 1) + 1
        if record and unfixed <= record.height:
            lines.append(f"not checked: whether records from height {unfixed} on were rewritten")
        # The file doesn't show partitions that were added after its last record.
        lines.append(NOT_CHECKED)
        lines.append(f"token to keep: {record.token}" if record else "there is no record, so keep your earlier token")
        return lines


def check_is_range(proven: verify.Proven) -> None:
    check(not proven.is_compacted, "it has a compacted record, which is in no chain")
    check(proven.hashes, "one of its proofs has no blocks")


def check_has_data(proven: verify.Proven) -> None:
    if proven.left_out:
        raise verify.InvalidProof(f"it leaves out the record at height {proven.left_out[0]}")


def check_continues(last: verify.Proven, proven: verify.Proven) -> None:
    check(proven.partition == last.partition, f"it goes on with another partition after height {last.end - 1}")
    check(proven.start == last.next_height, f"it goes on at height {proven.start}, instead of {last.next_height}")
    check(proven.previous == last.hashes[-1], f"it continues another history from height {proven.start} on")


def check_not_lost(record: verify.Record | None, proven: verify.Proven) -> None:
    """Rejects a chain that has a record which one of its own recoveries declares lost."""
    if record is not None:
        is_lost = any(record.height in heights for heights in proven.lost)
        check(not is_lost, f"a recovery has lost the record at height {record.height}")


def token_of(proven: verify.Proven, digest: bytes) -> str:
    return f"{verify.id_text(proven.segment.id)}.{verify.id_text(digest)}"


def proofs_in(file: TextIO) -> Iterator[str]:
    """Splits a text file after each line that is only a closing brace."""
    lines: list[str] = []
    length = 0
    while line := file.readline(verify.FILE_LENGTH_MAX):
        lines.append(line)
        length += len(line)
        check(length <= verify.FILE_LENGTH_MAX, "one of its proofs has no end")
        if line in ("}", "}\n", "}\r\n"):
            yield "".join(lines)
            lines, length = [], 0
    check(not "".join(lines).strip(), "its last proof is cut off")


def main(arguments: Sequence[str] | None = None, program: str | None = None) -> None:
    parser = verify.parser_for(__doc__, program)
    token = verify.matching(rf"{verify.ID}(\.{verify.ID})?", "a token or an id")
    parser.add_argument("--has", action="append", required=True, type=token)
    parser.add_argument("--recovery", action="append", default=[], type=verify.RECOVERY_IDS)
    given = parser.parse_args(arguments)
    audit = Audit(given.stream_id, given.has, given.recovery, given.recovery_key)
    gc.set_threshold(200_000)  # Records have no cycles, so searching each proof's records for them is wasted time.
    try:
        for proof in proofs_in(verify.standard_input()):
            sys.stdout.buffer.write("\n".join([*map(verify.Record.to_line, audit.add(proof)), ""]).encode())
        lines = audit.finish()
    except verify.InvalidProof as error:
        sys.exit(f"The file is invalid: {error}")
    sys.stdout.flush()
    print(*lines, sep="\n", file=sys.stderr)


if __name__ == "__main__":
    main()
