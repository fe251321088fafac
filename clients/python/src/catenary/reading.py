"""One verified read: it chooses each request, verifies the responses, and weighs the nodes' claims. It does no I/O.

A proof that verifies and continues the reader's position counts, whichever node has sent it. Anything else is a claim
of one node: a refusal, the end of the stream, the start of a trimmed stream, and the mark "erased". A claim only counts
once a second node has made it, unless the reader has a single URL.
"""

import logging
import math
import re
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple, TypedDict

from . import audit, verify
from .calls import Address, Request, Response, check_options
from .errors import CatenaryError, GoneError, UnavailableError, VerificationError, is_temporary, refusal_of
from .nodes import Nodes
from .position import Position, position_after
from .verify import InvalidProof, Proven, Record, Recovery, check

# the heights that one request asks for. After them, the next node has its turn
HEIGHTS_PER_REQUEST = 65_536
# A node holds a long poll for up to 15 s.
LONG_POLL_SECONDS = 15
# the least time between two polls, so that a node which doesn't wait causes no busy loop
POLL_SECONDS_MIN = 0.25
PROOF_END = b"\n}\n"

logger = logging.getLogger("catenary")


class ReadOptions(TypedDict, total=False):
    after: str | None
    """the token of the last record that you have. By default, the read begins at the first remaining record"""
    follow: bool
    """wait for new records, until the stream is locked"""
    recoveries: Iterable[str]
    """the ids of the recoveries to accept"""
    recovery_keys: Iterable[str]
    """the peer ids of the keys whose recoveries to accept"""
    on_recovery: Callable[[Recovery], object]
    """is called once for each accepted recovery, before the records that rest on it. By default, it logs a warning"""


class Attempt(NamedTuple):
    url: str
    request: Request
    pause_seconds: float
    poll_seconds: float
    """how long the node may wait for a record"""


class Claim(NamedTuple):
    """What a node has answered instead of the next record. Claims of one kind confirm each other."""

    kind: str
    text: str
    error: CatenaryError | None = None


END = Claim("end", "it has no further records")
LOCKED = Claim("locked", "it reports that the stream is locked")


class Reading:
    """For each attempt, call `answered` or `failed`, or pass the body of a 200 to `received` and call `completed`."""

    def __init__(self, address: Address, urls: Iterable[str], retry_seconds: float, options: ReadOptions) -> None:
        check_options(options, ReadOptions.__optional_keys__)
        if address.id is None:
            raise ValueError(f"A verified read needs the id of {address.name}. Pass it to stream() as id")
        self._after, self._follow = options.get("after"), options.get("follow", False)
        if self._after is not None:
            _checked("after", [self._after], rf"{verify.ID}\.{verify.ID}", "a record's token")
        self._trusted = (
            address.id,
            _checked("recoveries", options.get("recoveries", ()), f"{verify.ID}(,{verify.ID})*", "a recovery's id"),
            _checked("recovery_keys", options.get("recovery_keys", ()), verify.PEER_ID, "a peer id"),
        )
        self._on_recovery = options.get("on_recovery", lambda recovery: logger.warning("%s", recovery))
        self._address, self._retry_seconds, self._nodes = address, retry_seconds, Nodes(urls)
        self._quorum = min(2, len(self._nodes.urls))
        self._position: Position | None = None
        self._reported: set[str] = set()  # the ids of recoveries
        self._is_finished = False

        # what the nodes have answered for the present position
        self._claims: dict[str, Claim] = {}
        self._problems: dict[str, str] = {}
        self._stalled_since: float | None = None
        self._is_disputed = False  # stays true while nodes that disagree are asked again
        # what each node has claimed earlier: its first height, its latest erased records, and that it had no more
        self._starts: dict[str, int] = {}
        self._erased: dict[str, set[str]] = {}
        self._ended: set[str] = set()

        # the present attempt
        self._url = ""
        self._buffer = bytearray()
        self._heights = 0
        self._began_at = self._not_before = -math.inf
        self.wants_body = True

    def next_attempt(self, now: float) -> Attempt | None:
        """Returns None at the end of the read. Raises a CatenaryError if the read can't continue."""
        if self._is_finished:
            return None
        self._raise_if_stuck(now)
        if len(self._claims) == len(self._nodes.urls):  # The nodes disagree, so all are asked again.
            self._claims.clear()
            self._not_before = now + POLL_SECONDS_MIN
        is_late = self._stalled_since is not None and now >= self._stalled_since + self._retry_seconds
        self._url, pause = self._nodes.choose(now, self._problems if is_late else self._claims)
        pause = max(pause, self._not_before - now)
        self._buffer, self._heights, self._began_at, self.wants_body = bytearray(), 0, now + pause, True

        start = str(self._position.height) if self._position else self._after or "start"
        parameters = [("from", start), ("limit", str(HEIGHTS_PER_REQUEST))]
        if self._follow:
            parameters.append(("live", "long-poll"))
        request = Request("GET", self._address.path("proofs"), tuple(parameters))
        return Attempt(self._url, request, pause, LONG_POLL_SECONDS if self._follow else 0)

    def received(self, chunk: bytes, now: float) -> Iterator[list[Record]]:
        """Yields the records of each proof that the chunk completes. Close the response once `wants_body` is false."""
        searched = max(0, len(self._buffer) - len(PROOF_END))
        self._buffer += chunk
        try:
            while self.wants_body and (end := self._buffer.find(PROOF_END, searched)) >= 0:
                text, searched = bytes(self._buffer[: end + len(PROOF_END)]), 0
                del self._buffer[: len(text)]
                yield self._accept(verify.verify_blocks(text, *self._trusted), now)
            check(len(self._buffer) <= verify.FILE_LENGTH_MAX, "it has no end")
        except InvalidProof as error:
            self._reject(str(error), now)

    def completed(self, now: float) -> None:
        """Notes that the body of a response has ended."""
        if self._buffer or self._heights == 0:
            self.failed("its response is cut off", now)
            return
        self._nodes.has_served(self._url)
        if not self._follow and self._heights < HEIGHTS_PER_REQUEST:
            self._reached_end(END, now)

    def answered(self, response: Response, now: float) -> None:
        """Notes a response without proofs."""
        if response.status == 204:
            if self._position is None and self._after is not None:
                self._reject("it lacks the record of the token", now)
                return
            self._nodes.has_served(self._url)
            self._reached_end(LOCKED if response.headers.get("stream-closed") == "true" else END, now)
            return
        refusal = refusal_of(response.status, response.body)
        if is_temporary(response.status):
            self.failed(str(refusal), now)
        else:
            self._nodes.avoid(self._url, now)
            self._claim(Claim(f"status {response.status}", str(refusal), refusal), now)

    def failed(self, problem: str, now: float) -> None:
        logger.info("Reading %s at %s failed: %s", self._address.name, self._url, problem)
        self._nodes.avoid(self._url, now)
        self._stall(problem, now)

    def _accept(self, proven: Proven, now: float) -> list[Record]:
        audit.check_is_range(proven)
        self._check_partition(proven)
        records, last = proven.records, self._position.last_record if self._position else None
        audit.check_has_data(proven)
        if self._position is not None:
            with verify.rejecting_malformed():
                self._position.check_next(proven)
        elif self._after is not None:
            check(audit.token_of(proven, proven.hashes[0]) == self._after, "it doesn't begin with the token's record")
            if records and records[0].height == proven.start:
                last, records = records[0], records[1:]
        elif not self._accepts_start(proven, now):
            return []

        count = self._count_confirmed(records)
        end = records[count].height if count < len(records) else proven.end
        if end > proven.start or self._position is None:
            self._advance(position_after(proven, end, records[count - 1] if count else last), proven)
        self._heights += proven.next_height - proven.start
        if end < proven.end:
            self._claim(Claim("erased", f"it marks the record at height {end} as erased"), now)
        return records[:count]

    def _check_partition(self, proven: Proven) -> None:
        """The stream's id also covers its other partitions, so a node could serve one of those."""
        count, number = proven.settings.one(verify.PARTITIONS, 1), proven.settings.one(verify.PARTITION, 0)
        name, wanted = self._address.name, self._address.partition
        check(wanted is not None or count == 1, f"the stream has {count} partitions. Read each of them, as {name}/0")
        check(number == (wanted or 0), "it is of another partition")

    def _accepts_start(self, proven: Proven, now: float) -> bool:
        """A later start than height 0 counts if another node has no earlier record either."""
        if proven.start == 0:
            check(proven.previous == proven.partition, "it doesn't begin with the stream's first record")
            return True
        self._starts[self._url] = proven.start
        if sum(start >= proven.start for start in self._starts.values()) < self._quorum:
            self._claim(Claim("start", f"it begins at height {proven.start}"), now)
            return False
        if proven.settings.one(verify.COMPACT) is not None or proven.segment.descriptor.one(verify.COMPACTED):
            detail = f"the records of {self._address.name} below height {proven.start} have no chain to verify"
            raise GoneError(410, "CompactedError", f"{detail}. Read after a later record's token")
        return True

    def _count_confirmed(self, records: list[Record]) -> int:
        """Returns the number of records before the first mark "erased" that no other node has shown."""
        self._erased[self._url] = marked = {record.token for record in records if record.is_erased}
        if marked:
            for index, record in enumerate(records):
                if record.is_erased and sum(record.token in each for each in self._erased.values()) < self._quorum:
                    return index
        return len(records)

    def _advance(self, position: Position, proven: Proven) -> None:
        for recovery in proven.recoveries:
            if recovery.id not in self._reported:
                self._reported.add(recovery.id)
                self._on_recovery(recovery)
        self._position = position
        self._forget_claims()

    def _reached_end(self, claim: Claim, now: float) -> None:
        if not self._follow or claim is LOCKED:
            # A node that has had no more records at any time during the read has confirmed all earlier ones.
            self._ended.add(self._url)
            self._is_finished = len(self._ended) >= self._quorum
            self._claim(claim, now)
            return
        self._not_before = self._began_at + POLL_SECONDS_MIN
        # Waiting is harmless, so it needs no confirmation unless another node contradicts it.
        if self._is_disputed and END not in self._claims.values():
            self._claim(END, now)
        else:
            self._forget_claims()

    def _reject(self, problem: str, now: float) -> None:
        logger.warning("A proof of %s from %s is invalid: %s", self._address.name, self._url, problem)
        self._nodes.avoid(self._url, now)
        error = VerificationError(f"The proof of {self._address.name} from {self._url} is invalid: {problem}")
        self._claim(Claim("invalid", f"its proof is invalid: {problem}", error), now)

    def _claim(self, claim: Claim, now: float) -> None:
        self._claims[self._url], self.wants_body, self._is_disputed = claim, False, True
        self._stall(claim.text, now)

    def _stall(self, problem: str, now: float) -> None:
        self._problems[self._url] = problem
        if self._stalled_since is None:
            self._stalled_since = now

    def _forget_claims(self) -> None:
        self._claims.clear()
        self._problems.clear()
        self._stalled_since, self._is_disputed = None, False

    def _raise_if_stuck(self, now: float) -> None:
        """Every node gets a chance to send the next record before the read fails."""
        if self._stalled_since is None or len(self._problems) < len(self._nodes.urls):
            return
        claims = list(self._claims.values())
        for claim in claims:
            if claim.error is not None and sum(other.kind == claim.kind for other in claims) >= self._quorum:
                raise claim.error
        if now >= self._stalled_since + self._retry_seconds:
            problems = "; ".join(f"{url}: {problem}" for url, problem in self._problems.items())
            raise UnavailableError(
                f"The read of {self._address.name} can't continue, because no node has sent the next record and no two "
                f"nodes agree on a reason ({problems}). Check these nodes, and read again after your last token"
            )


def _checked(option: str, texts: Iterable[str], pattern: str, what: str) -> tuple[str, ...]:
    if isinstance(texts, str):
        raise TypeError(f"The option {option} is a text. Pass a list")
    texts = tuple(texts)
    for text in texts:
        if not re.fullmatch(pattern, text):
            raise ValueError(f"The option {option} has '{text}'. Pass {what}")
    return texts
