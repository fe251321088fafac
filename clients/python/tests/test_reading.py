"""Runs the reader's core on a virtual clock, against nodes that always give the same answer."""

import json
from collections.abc import Iterator
from itertools import islice
from typing import Unpack

import pytest
from vectors import VECTORS

from catenary import GoneError, Record, UnavailableError, VerificationError
from catenary.calls import Address, Response
from catenary.reading import Reading, ReadOptions

HONEST = VECTORS["an honest range"]
HEIGHTS = [0, 1, 2, 4, 5]
ERASED = "a range with a record that is marked as erased"
GONE = Response(410, {}, b'{"title":"TrimmedError","detail":"gone\\n"}')
EMPTY = Response(204, {}, b"")
DOWN = Response(503, {}, b"")


class Read:
    """A node is a response, or the name of a vector, of which it sends the proofs from the requested height on."""

    def __init__(self, *nodes: Response | str, **options: Unpack[ReadOptions]) -> None:
        self.nodes = {f"http://node-{index}": node for index, node in enumerate(nodes)}
        self.reading = Reading(Address("orders", HONEST["stream"], None), self.nodes, 60, options)
        self.now = 0.0
        self.records: list[Record] = []

    def attempts(self) -> Iterator[None]:
        while attempt := self.reading.next_attempt(self.now):
            self.now += attempt.pause_seconds
            start, node = dict(attempt.request.parameters)["from"], self.nodes[attempt.url]
            if isinstance(node, str):
                proofs = [f"{text}\n}}\n" for text in VECTORS[node]["proof"].split("\n}\n")[:-1]]
                body = "".join(text for text in proofs if not start.isdigit() or json.loads(text)["to"] > int(start))
                node = Response(200, {}, body.encode()) if body else EMPTY
            if node.status == 200:
                self.receive(node.body)
            else:
                self.reading.answered(node, self.now)
            yield

    def receive(self, body: bytes) -> None:
        for chunk in body.splitlines(keepends=True):  # The end of a proof is split between chunks.
            for records in self.reading.received(chunk, self.now):
                self.records += records
            if not self.reading.wants_body:
                return
        self.reading.completed(self.now)

    def heights(self) -> list[int]:
        assert len(list(islice(self.attempts(), 1_000))) < 1_000
        return [record.height for record in self.records]


def test_continues_after_a_trimmed_seal_but_not_after_a_trimmed_record() -> None:
    assert Read("a range without a seal").heights() == HEIGHTS
    with pytest.raises(VerificationError, match="goes on at height 4, instead of 2"):
        Read("a range without a record and a seal").heights()


def test_rejects_another_history_at_the_right_height() -> None:
    with pytest.raises(VerificationError, match="another history"):
        Read("a new history after the kept one").heights()


def test_begins_with_the_record_of_its_token() -> None:
    first, second = (json.loads(line)["token"] for line in HONEST["expected"]["records"][:2])
    assert Read(HONEST["name"], after=first).heights() == HEIGHTS[1:]
    for node in (HONEST["name"], EMPTY):
        with pytest.raises(VerificationError, match="token"):
            Read(node, after=second).heights()


@pytest.mark.parametrize("claim", [ERASED, "a range that begins later", GONE, EMPTY])
def test_believes_no_claim_that_a_second_node_can_not_confirm(claim: Response | str) -> None:
    read = Read(claim, DOWN)
    with pytest.raises(UnavailableError, match=r"node-0: .*node-1: "):
        read.heights()
    assert read.records == []
    assert 60 <= read.now < 62


def test_believes_two_nodes() -> None:
    read = Read(ERASED, DOWN, ERASED)
    assert (read.heights(), [record.is_erased for record in read.records]) == (HEIGHTS, [True] + 4 * [False])
    assert Read("a range that begins later", "a range that begins later").heights() == [4, 5]
    with pytest.raises(GoneError, match=r"TrimmedError \(status 410\): gone $"):
        Read(GONE, DOWN, GONE).heights()


def test_prefers_a_proof_to_two_refusals() -> None:
    read = Read(GONE, GONE, HONEST["name"])
    list(islice(read.attempts(), 3))
    assert [record.height for record in read.records] == HEIGHTS


@pytest.mark.parametrize("others", [[DOWN], [GONE, EMPTY]])
def test_keeps_following_an_idle_stream_without_a_busy_loop(others: list[Response]) -> None:
    read = Read(EMPTY, *others, follow=True)
    assert len(list(islice(read.attempts(), 1_000))) == 1_000
    assert read.now > 200


def test_stops_following_if_its_only_two_nodes_disagree() -> None:
    with pytest.raises(UnavailableError, match="TrimmedError"):
        Read(EMPTY, GONE, follow=True).heights()
