"""Builds the requests that aren't verified, decodes their responses, and decides about retries. It does no I/O."""

import json
import re
from base64 import b64decode, b64encode
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from enum import Enum
from hashlib import sha256
from typing import Any, TypedDict
from urllib.parse import quote
from uuid import uuid4

from .errors import CatenaryError, UnavailableError, is_temporary, refusal_of
from .keys import Key
from .nodes import Nodes
from .verify import EPOCH, ID, Headers

ID_HEADER = "catenary-id"
RECORD_TIME_END = 2**48


class Tombstone(Enum):
    TOMBSTONE = "tombstone"


TOMBSTONE = Tombstone.TOMBSTONE
"""Append this value to mark a key as deleted."""


class AppendOptions(TypedDict, total=False):
    key: str | bytes | None
    headers: Mapping[str, str | bytes | None] | Iterable[tuple[str, str | bytes | None]]
    id: str | None
    """makes a repeat harmless, also in another process. The default is random, and covers this call's own retries"""
    record_time: datetime | int | None
    """when the event has happened: a datetime with a time zone, or ms since 1970"""
    if_offset: str | None
    """only write if the stream still ends at this offset, which `end` or an earlier append has returned"""
    sign: Key | None
    """the key that signs the record"""


class SelectOptions(TypedDict, total=False):
    key: str | None
    headers: Mapping[str, str]
    """indexed headers, which must all match"""
    where: Mapping[str, Any] | Sequence[Mapping[str, Any]] | None
    """instead of key and headers: a selector, such as {"key": ["ada", "alan"], "time": {"from": "2030-01-31"}}"""
    last: int | None
    """begin so many matching records before the end"""
    until: int | None
    """the height to stop before, such as the `previous` of a later page"""
    limit: int
    """the most records in the result, by default 1,000"""
    offset: str | None
    """the `next_offset` of the previous result"""


@dataclass(frozen=True, slots=True)
class Appended:
    """One node's report of an append. Only a read verifies that the record is in the stream."""

    token: str
    id: str
    next_offset: str
    is_repeat: bool


@dataclass(frozen=True, slots=True)
class UnverifiedRecord:
    """A record as one node reports it. The node may have changed or invented it."""

    height: int
    token: str
    time: datetime
    record_time: int | None
    key: bytes | None
    headers: Headers
    json: Any
    """the parsed value, if it is JSON"""
    value: bytes | None
    """any other value"""
    is_tombstone: bool


@dataclass(frozen=True, slots=True)
class UnverifiedSelection:
    """The records that one node reports as matching. It lacks erased records, and the node may have left out others."""

    records: list[UnverifiedRecord]
    next_offset: str
    has_more: bool
    previous: int | None
    """with `last`: the `until` of the page before. It is None if no earlier record remains"""


@dataclass(frozen=True, slots=True)
class Request:
    method: str
    path: str
    parameters: tuple[tuple[str, str], ...] = ()
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes | None = None


@dataclass(frozen=True, slots=True)
class Response:
    status: int
    headers: Mapping[str, str]
    """by their names in lower case"""
    body: bytes


@dataclass(frozen=True, slots=True)
class Address:
    """A stream, or one of its partitions, with the ids that its user trusts."""

    name: str
    id: str | None
    partition_id: str | None

    def __post_init__(self) -> None:
        if not re.fullmatch(r"[^/]+(/[0-9]+)?", self.name) or self.name in (".", ".."):
            raise ValueError(f"'{self.name}' is not a stream's name. Pass one like orders, or orders/3 for a partition")
        for given in (self.id, self.partition_id):
            if given is not None and not re.fullmatch(ID, given):
                raise ValueError(f"'{given}' is not an id. `catenary stream info {self.name}` shows the id")

    @property
    def partition(self) -> int | None:
        _, _, number = self.name.partition("/")
        return int(number) if number else None

    def path(self, route: str) -> str:
        return f"/v1/{route}/{quote(self.name, safe='')}"

    def id_to_sign_for(self) -> str:
        found = self.partition_id if self.partition else self.id
        if found is None:
            option = "partition_id" if self.partition else "id"
            raise ValueError(f"A signature covers the id of {self.name}. Pass it to stream() as {option}")
        return found


class Attempts:
    """Decides whether and where a request is repeated. Only use it for requests whose repeats are harmless."""

    def __init__(self, nodes: Nodes, deadline: float, advice: str) -> None:
        self._nodes, self._deadline, self._advice = nodes, deadline, advice
        self._problems: dict[str, str] = {}

    def next_node(self, now: float) -> tuple[str, float]:
        """Returns a node and the seconds to wait. Raises UnavailableError after the deadline, if all were tried."""
        if now < self._deadline:
            return self._nodes.choose(now)
        if len(self._problems) < len(self._nodes.urls):
            return self._nodes.choose(now, self._problems)
        problems = "; ".join(f"{url}: {problem}" for url, problem in self._problems.items())
        raise UnavailableError(f"No node has served the request ({problems}). {self._advice}")

    def failed(self, url: str, problem: str, now: float) -> None:
        self._problems[url] = problem
        self._nodes.avoid(url, now)

    def accepts(self, url: str, response: Response, now: float) -> bool:
        """Returns whether the request has succeeded. Raises RefusedError if a repeat wouldn't help."""
        if is_temporary(response.status):
            self.failed(url, str(refusal_of(response.status, response.body)), now)
            return False
        self._nodes.has_served(url)
        if response.status >= 300:
            raise refusal_of(response.status, response.body)
        return True


def append_request(address: Address, value: object, options: AppendOptions, now_ms: int) -> tuple[Request, str]:
    """Returns the request, and the record's id."""
    check_options(options, AppendOptions.__optional_keys__)
    record_id = options.get("id")
    if record_id is None:
        record_id = uuid4().hex
    given = options.get("headers", ())
    headers = [(name, _bytes_of(data)) for name, data in (given.items() if isinstance(given, Mapping) else given)]
    if any(name == ID_HEADER for name, _ in headers):
        raise ValueError(f"The header {ID_HEADER} is the record's id. Pass it as id instead")
    headers.append((ID_HEADER, record_id.encode()))
    key, data, record_time = _bytes_of(options.get("key")), _value_of(value), _ms_of(options.get("record_time"))
    if signer := options.get("sign"):
        headers.append(signer.signature_header(address.id_to_sign_for(), now_ms, key, headers, data, record_time))

    # With base64, the node stores exactly the bytes that were signed.
    record: dict[str, object] = {"key": _encoded(key), "headers": [[name, _encoded(each)] for name, each in headers]}
    record |= {"tombstone": True} if data is None else {"value": _encoded(data)}
    if record_time is not None:
        record["recordTime"] = record_time
    conditions = {"content-type": "application/json"}
    if (offset := options.get("if_offset")) is not None:
        conditions["if-match"] = f'"{offset}"'
    return Request("POST", address.path("records"), (), conditions, json.dumps(record).encode()), record_id


def appended_of(response: Response, record_id: str) -> Appended:
    is_repeat = response.headers.get("catenary-repeated") == "true"
    return Appended(_header(response, "catenary-token"), record_id, offset_of(response), is_repeat)


def end_request(address: Address) -> Request:
    return Request("GET", address.path("records"), (("offset", "now"),))


def offset_of(response: Response) -> str:
    return _header(response, "stream-next-offset")


def select_request(address: Address, options: SelectOptions) -> Request:
    check_options(options, SelectOptions.__optional_keys__)
    given: dict[str, object] = {name: options.get(name) for name in ("key", "last", "until", "offset")}
    given["limit"] = options.get("limit", 1_000)
    if (where := options.get("where")) is not None:
        given["where"] = json.dumps(where, separators=(",", ":"), default=_time_in_selector)
    parameters = [(name, str(value)) for name, value in given.items() if value is not None]
    parameters += [("header", f"{name}={value}") for name, value in options.get("headers", {}).items()]
    return Request("GET", address.path("records"), tuple(parameters))


def selection_of(request: Request, response: Response) -> UnverifiedSelection:
    where = dict(request.parameters).get("where")
    if where is not None and response.headers.get("catenary-where") != sha256(where.encode()).hexdigest():
        raise CatenaryError("The node has ignored the option where, as version 0.5.0 does. Upgrade the nodes")
    try:
        records = [_record_of(fields) for fields in json.loads(response.body)]
    except (ValueError, LookupError, TypeError, RecursionError) as error:
        raise CatenaryError("The response is not a list of records. Check that the URL is a node's HTTP API") from error
    has_more = "stream-up-to-date" not in response.headers
    previous = response.headers.get("catenary-previous", "")
    return UnverifiedSelection(records, offset_of(response), has_more, int(previous) if previous.isdecimal() else None)


def check_options(options: Iterable[str], known: frozenset[str]) -> None:
    """Rejects a misspelled option, which only a type checker would notice."""
    if unknown := sorted(set(options) - known):
        raise TypeError(f"There is no option {unknown[0]}. The options are {', '.join(sorted(known))}")


def _record_of(fields: dict[str, Any]) -> UnverifiedRecord:
    return UnverifiedRecord(
        height=fields["height"],
        token=fields["token"],
        time=datetime.fromisoformat(fields["time"]),
        record_time=fields.get("recordTime"),
        key=_decoded(fields["key"]),
        headers=[(name, _decoded(value)) for name, value in fields["headers"]],
        json=fields.get("json"),
        value=_decoded(fields.get("value")),
        is_tombstone="tombstone" in fields,
    )


def _header(response: Response, name: str) -> str:
    if name not in response.headers:
        raise CatenaryError(f"The response lacks the header {name}. Check that the URL is a node's HTTP API")
    return response.headers[name]


def _value_of(value: object) -> bytes | None:
    if value is TOMBSTONE:
        return None
    if isinstance(value, bytes | bytearray | memoryview):
        return bytes(value)
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False, allow_nan=False).encode()


def _ms_of(time: datetime | int | None) -> int | None:
    if isinstance(time, datetime):
        if time.utcoffset() is None:
            raise ValueError(f"The time {time} has no time zone. Add one, such as tzinfo=datetime.UTC")
        time = (time - EPOCH) // timedelta(milliseconds=1)
    if time is not None and not (isinstance(time, int) and 0 <= time < RECORD_TIME_END):
        raise ValueError(f"The time {time} is invalid. Pass a datetime from 1970 on, or whole ms since 1970")
    return time


def _time_in_selector(value: object) -> int | None:
    if not isinstance(value, datetime):
        raise TypeError(f"where has a value of the type {type(value).__name__}. Pass str, int or datetime")
    return _ms_of(value)


def _bytes_of(data: str | bytes | None) -> bytes | None:
    if not isinstance(data, str | bytes | None):
        raise TypeError(f"A key or a header's value has the type {type(data).__name__}. Pass str, bytes or None")
    return data.encode() if isinstance(data, str) else data


def _encoded(data: bytes | None) -> dict[str, str] | None:
    return None if data is None else {"base64": b64encode(data).decode()}


def _decoded(data: str | dict[str, str] | None) -> bytes | None:
    return b64decode(data["base64"]) if isinstance(data, dict) else _bytes_of(data)
