import json
import threading
from collections.abc import Callable, Iterator
from datetime import datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import pytest

import catenary


class Node(BaseHTTPRequestHandler):
    """Answers with the status that begins the path. With 0, it closes the connection instead."""

    def do_POST(self) -> None:
        status = int(self.path.split("/")[1])
        received.append((status, json.loads(self.rfile.read(int(self.headers["content-length"])))))
        if status:
            self.send_response(status)
            self.send_header("Catenary-Token", "the token")
            self.send_header("Stream-Next-Offset", "the offset")
            self.end_headers()


received: list[tuple[int, object]] = []


@pytest.fixture
def url() -> Iterator[str]:
    received.clear()
    with ThreadingHTTPServer(("127.0.0.1", 0), Node) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_repeats_an_append_with_the_same_id_at_the_next_node(url: str) -> None:
    with catenary.connect([f"{url}/0", f"{url}/503", f"{url}/204"]) as log:
        assert log.stream("orders").append({"item": "book"}).token == "the token"
    assert received == [(status, received[0][1]) for status in (0, 503, 204)]
    assert "catenary-id" in json.dumps(received)


def test_does_not_repeat_a_refused_append(url: str) -> None:
    with catenary.connect([f"{url}/412", f"{url}/204"]) as log, pytest.raises(catenary.ConditionError):
        log.stream("orders").append(1, if_offset="earlier")
    assert len(received) == 1


def test_names_the_id_if_the_outcome_is_unknown(url: str) -> None:
    with (
        catenary.connect(f"{url}/503", retry_seconds=0) as log,
        pytest.raises(catenary.UnavailableError, match="'e-1'"),
    ):
        log.stream("orders").append(1, id="e-1")


MISSPELLED: dict[str, Any] = {"if_ofset": "1"}


@pytest.mark.parametrize(
    ("call", "problem"),
    [
        (lambda log: log.stream("orders/first"), "not a stream's name"),
        (lambda log: log.stream("orders", id="orders"), "not an id"),
        (lambda log: next(log.stream("orders").read()), "needs the id"),
        (lambda log: next(log.stream("orders", id="b" + 52 * "a").read(after="7")), "a record's token"),
        (lambda log: log.stream("orders").append(1, **MISSPELLED), "no option if_ofset"),
        (lambda log: log.stream("orders").append(1, record_time=datetime(2020, 1, 1)), "no time zone"),
        (lambda log: log.stream("orders").append(1, key=7), "Pass str, bytes or None"),
        (lambda log: log.stream("orders").append(float("nan")), "not JSON compliant"),
        (lambda _: catenary.connect("localhost:4437"), "not the URL"),
        (lambda _: catenary.connect([]), "is empty"),
        (lambda _: catenary.connect("http://127.0.0.1", user="ada"), "login is incomplete"),
        (lambda _: catenary.Key.load(Path(__file__)), "not an Ed25519 private key"),
    ],
)
def test_rejects_bad_input_without_a_request(url: str, call: Callable[[catenary.Log], object], problem: str) -> None:
    with catenary.connect(f"{url}/204") as log, pytest.raises((ValueError, TypeError), match=problem):
        call(log)
    assert received == []


def test_refuses_calls_after_it_is_closed(url: str) -> None:
    with catenary.connect(f"{url}/204") as log:
        orders = log.stream("orders")
    with pytest.raises(catenary.CatenaryError, match="is closed"):
        orders.append(1)
