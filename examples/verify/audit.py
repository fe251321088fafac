"""Verifies a file of `catenary prove STREAM --from POSITION`, and prints a line of JSON for each record.

    python3 audit.py STREAM-ID --has TOKEN [--has TOKEN]... [--recovery ID]... < PROOFS > records.jsonl

The file must be one chain without a gap, which contains the record of every given token, and the data of every record
that isn't marked as erased. Pass the token that your last audit has printed, and a recent one. In the first audit, pass
the id of the stream, or of its partition, instead of an earlier token.

Only use the output if the exit code is 0. This program needs verify.py, and keeps one proof in memory at a time.
"""
import argparse
import json
import re
import sys
from base64 import b64encode
from datetime import datetime, timedelta, timezone

from verify import FILE_LENGTH_MAX, InvalidProof, _check, _id, _id_text, _input, verify_blocks

EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
ID = "b[a-z2-7]{52}"
NOT_CHECKED = "not checked: whether later records or other partitions exist, and whether every event was recorded"


class Audit:
    """Follows the chain through consecutive proofs. Nothing is established until `finish` has returned."""

    def __init__(self, stream_id, tokens, recoveries):
        self.stream_id, self.recoveries = stream_id, recoveries
        # A token ends with the hash of its record. An id is the hash before a partition's first record.
        self.missing = {_id(token[-53:]): token for token in tokens}
        self.found = []  # the heights of the given tokens
        self.first = self.last = self.partition = self.token = None
        self.records, self.erased, self.partitions, self.gaps = 0, 0, 1, []
        self.last_record = -1  # its height

    def add(self, text):
        """Verifies the next proof, and returns an object for each of its records."""
        proven = verify_blocks(text, self.stream_id, self.recoveries)
        _check(not proven.is_compacted, "it has a compacted record, which is in no chain")
        _check(proven.blocks, "one of its proofs has no blocks")
        first = proven.blocks[0]
        if self.last is None:
            self.first, self.partition = first, proven.partition
            # The hash before the file doesn't count for a token, because any new history could claim to follow it.
            if first.height == 0 and proven.previous == proven.partition:
                self.missing.pop(proven.partition, None)
        else:
            self._check_continues(proven, first.height)
        self.last, self.partitions = proven.blocks[-1], proven.partitions

        for block in proven.blocks:
            # The token's segment ties the chain to the genesis, which decides how the records are decoded.
            if block.hash in self.missing and _token(block).endswith(self.missing[block.hash]):
                del self.missing[block.hash]
                self.found.append(block.height)
        blocks = [block for block in proven.blocks if block.is_record]
        if blocks:
            self.last_record = blocks[-1].height
            self.token = _token(blocks[-1])
        return [self._describe(block, proven.records.get(block.height)) for block in blocks]

    def finish(self):
        """Checks that the file had every token. Returns lines that say what was checked, and what wasn't."""
        _check(self.last is not None, "it is empty")
        first, last = self.first.height, self.last.height
        problem = f"its heights {first} to {last} lack {', '.join(self.missing.values())}"
        _check(not self.missing, f"{problem}. Either the history was changed, or the file is too short")

        lines = [f"valid: heights {first} to {last}, {self.records} with data, {self.erased} marked as erased"]
        if heights := ", ".join(str(height) for height in self.found):
            lines.append(f"nothing up to a given token was rewritten since you got it. Their heights: {heights}")
        if first > 0:
            lines.append(f"not checked: the records below height {first}")
        if self.erased > 0:
            lines.append("not checked: the marks of erased records. Compare their heights with your list of erasures")
        lines += [f"not checked: records that a recovery may have lost before height {height}" for height in self.gaps]
        if self.partitions > 1:
            lines.append(f"not checked: the other partitions. This is {_id_text(self.partition).decode()}")
        unfixed = max(self.found, default=first - 1) + 1
        if unfixed <= self.last_record:
            lines.append(f"not checked: whether records from height {unfixed} on were rewritten")
        # The file doesn't show partitions that were added after its last record.
        lines.append(NOT_CHECKED)
        lines.append(f"token to keep: {self.token}" if self.token else "there is no record, so keep your earlier token")
        return lines

    def _check_continues(self, proven, height):
        end = self.last.height + 1
        is_gap = proven.gap_from == end and height > end
        _check(proven.partition == self.partition, f"it goes on with another partition after height {end - 1}")
        _check(height == end or is_gap, f"it goes on at height {height}, instead of {end}")
        _check(proven.previous == self.last.hash, f"it continues another history from height {height} on")
        if is_gap:
            self.gaps.append(height)

    def _describe(self, block, record):
        time = EPOCH + timedelta(microseconds=block.time)
        place = {"height": block.height, "time": time.isoformat(timespec="microseconds")}
        if record is None:
            _check(block.is_erased, f"it leaves out the record at height {block.height}")
            self.erased += 1
            return place | {"erased": True}
        self.records += 1
        headers = [[name, as_text(value)] for name, value in record.headers]
        content = {"key": as_text(record.key), "headers": headers, "value": as_text(record.value)}
        return place | content | {"author": record.author}


def _token(block):
    return (_id_text(block.segment) + b"." + _id_text(block.hash)).decode()


def as_text(data):
    try:
        return None if data is None else data.decode()
    except UnicodeDecodeError:
        return {"base64": b64encode(data).decode()}


def proofs_in(file):
    """Splits a text file after each line that is only a closing brace."""
    lines, length = [], 0
    while line := file.readline(FILE_LENGTH_MAX):
        lines.append(line)
        length += len(line)
        _check(length <= FILE_LENGTH_MAX, "one of its proofs has no end")
        if line in ("}", "}\n", "}\r\n"):
            yield "".join(lines)
            lines, length = [], 0
    _check(not "".join(lines).strip(), "its last proof is cut off")


def matching(pattern, what):
    """Returns a function that checks an argument."""
    def check(text):
        if not re.fullmatch(pattern, text):
            raise argparse.ArgumentTypeError(f"expected {what}, but got '{text}'")
        return text

    return check


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("stream_id", type=matching(ID, "the id of a stream"))
    parser.add_argument("--has", action="append", required=True, type=matching(rf"{ID}(\.{ID})?", "a token or an id"))
    parser.add_argument("--recovery", action="append", default=[], type=matching(f"{ID}(,{ID})*", "ids of recoveries"))
    given = parser.parse_args()
    audit = Audit(given.stream_id, given.has, given.recovery)
    try:
        for proof in proofs_in(_input()):
            sys.stdout.writelines(json.dumps(record) + "\n" for record in audit.add(proof))
        lines = audit.finish()
    except InvalidProof as error:
        sys.exit(f"The file is invalid: {error}")
    sys.stdout.flush()
    print(*lines, sep="\n", file=sys.stderr)


if __name__ == "__main__":
    main()
