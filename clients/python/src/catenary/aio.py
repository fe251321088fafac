"""The interface for asyncio. It sends the requests that `calls` and `reading` choose."""

import asyncio
import ssl
import time
from collections.abc import AsyncGenerator, Iterable
from contextlib import aclosing
from typing import Self, TypedDict, Unpack

import httpx

from . import calls
from .calls import Address, Appended, AppendOptions, Request, Response, SelectOptions, UnverifiedSelection
from .errors import CatenaryError
from .nodes import Nodes
from .reading import Attempt, Reading, ReadOptions
from .verify import FILE_LENGTH_MAX, Record

CONNECT_SECONDS = 5
ERROR_BYTES_MAX = 64 * 1024
FAILURES = (httpx.HTTPError, OSError)


class ConnectOptions(TypedDict, total=False):
    user: str | None
    password: str | None
    bearer_token: str | None
    """an OAuth token, instead of a user and a password"""
    tls: ssl.SSLContext | None
    """for a private certificate authority, or a client certificate"""
    timeout_seconds: float
    """how long one request may wait for a node in total, by default 30. A long poll gets 15 s more"""
    retry_seconds: float
    """how long a call or a read continues to try without progress, by default 60"""


def connect(urls: str | Iterable[str], **options: Unpack[ConnectOptions]) -> Log:
    """Returns a client for the HTTP API of these nodes. It sends nothing yet. Each URL must be another node."""
    return Log(urls, options)


class Log:
    """A client of one cluster. Close it, or use it in `async with`."""

    def __init__(self, urls: str | Iterable[str], options: ConnectOptions) -> None:
        calls.check_options(options, ConnectOptions.__optional_keys__)
        self._nodes = Nodes([urls] if isinstance(urls, str) else urls)
        self._timeout_seconds = options.get("timeout_seconds", 30)
        self._retry_seconds = options.get("retry_seconds", 60)
        if not (self._timeout_seconds > 0 and self._retry_seconds >= 0):
            raise ValueError("timeout_seconds must be above 0, and retry_seconds at least 0")
        user, password, token = options.get("user"), options.get("password"), options.get("bearer_token")
        if (user is None) != (password is None) or (user is not None and token is not None):
            raise ValueError("The login is incomplete or ambiguous. Pass either user and password, or bearer_token")
        # A compressed body could grow beyond any limit, so bodies are read as they arrive.
        headers = {"accept-encoding": "identity"}
        if token is not None:
            headers["authorization"] = f"Bearer {token}"
        self._http = httpx.AsyncClient(
            auth=None if user is None or password is None else (user, password),
            headers=headers,
            verify=options.get("tls") or True,
            timeout=httpx.Timeout(None, connect=CONNECT_SECONDS),
            limits=httpx.Limits(max_connections=None),  # Each reader that follows a stream holds a connection.
        )

    def stream(self, name: str, *, id: str | None = None, partition_id: str | None = None) -> Stream:
        """Returns an existing stream, or a partition such as `orders/3`.

        Verified reads and signatures need the stream's `id`, from a source that you trust. To sign records for a
        partition after the first, also pass the `partition_id`.
        """
        return Stream(self, Address(name, id, partition_id))

    async def close(self) -> None:
        await self._http.aclose()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _call(self, request: Request, advice: str = "Check the URLs and the nodes") -> Response:
        attempts = calls.Attempts(self._nodes, time.monotonic() + self._retry_seconds, advice)
        while True:
            url, pause = attempts.next_node(time.monotonic())
            await asyncio.sleep(pause)
            try:
                async with asyncio.timeout(self._timeout_seconds), aclosing(await self._send(url, request)) as opened:
                    response = await _whole(opened)
            except FAILURES as error:
                attempts.failed(url, _problem_of(error), time.monotonic())
                continue
            if attempts.accepts(url, response, time.monotonic()):
                return response

    async def _read(self, address: Address, options: ReadOptions) -> AsyncGenerator[list[Record]]:
        reading = Reading(address, self._nodes.urls, self._retry_seconds, options)
        while attempt := reading.next_attempt(time.monotonic()):
            await asyncio.sleep(attempt.pause_seconds)
            async with aclosing(self._proofs(attempt, reading)) as chunks:
                async for chunk in chunks:
                    for records in reading.received(chunk, time.monotonic()):
                        if records:
                            yield records
                    if not reading.wants_body:
                        break

    async def _proofs(self, attempt: Attempt, reading: Reading) -> AsyncGenerator[bytes]:
        """Yields the body of a response with proofs, and reports how the attempt has ended."""
        # All waits share one budget, so a node can't hold the reader with a trickle. The caller's time doesn't count.
        deadline = time.monotonic() + self._timeout_seconds + attempt.poll_seconds
        try:
            async with asyncio.timeout(deadline - time.monotonic()):
                opened = await self._send(attempt.url, attempt.request)
            async with aclosing(opened):
                if opened.status_code != 200:
                    async with asyncio.timeout(deadline - time.monotonic()):
                        reading.answered(await _whole(opened), time.monotonic())
                    return
                chunks = opened.aiter_raw()
                while True:
                    async with asyncio.timeout(deadline - time.monotonic()):
                        chunk = await anext(chunks, None)
                    if chunk is None:
                        break
                    paused_at = time.monotonic()
                    yield chunk
                    deadline += time.monotonic() - paused_at
            reading.completed(time.monotonic())
        except FAILURES as error:
            reading.failed(_problem_of(error), time.monotonic())

    async def _send(self, url: str, request: Request) -> httpx.Response:
        built = self._http.build_request(
            request.method, url + request.path, params=request.parameters, headers=request.headers, content=request.body
        )
        return await self._http.send(built, stream=True)


class Stream:
    """A stream, or one of its partitions."""

    def __init__(self, log: Log, address: Address) -> None:
        self._log, self._address = log, address
        self._is_one_partition = address.partition is not None

    async def append(self, value: object, **options: Unpack[AppendOptions]) -> Appended:
        """Writes a record once, and returns when a majority of the copies has it on disk.

        Bytes are written as they are, and any other value as JSON. After a failure, the call repeats the request at
        other nodes. Raises ConditionError, IdConflictError, another RefusedError, or UnavailableError.
        """
        request, record_id = calls.append_request(self._address, value, options, time.time_ns() // 1_000_000)
        if options.get("sign") and not self._is_one_partition:
            # A signature is valid for one partition, and the nodes refuse this call for a stream with several.
            await self.end()
            self._is_one_partition = True
        advice = f"The record may have been written. Append it again with id='{record_id}'"
        return calls.appended_of(await self._log._call(request, advice), record_id)

    async def end(self) -> str:
        """Returns the offset at which the stream ends, for the condition `if_offset`."""
        return calls.offset_of(await self._log._call(calls.end_request(self._address)))

    async def read(self, **options: Unpack[ReadOptions]) -> AsyncGenerator[Record]:
        """Yields every record after a token, verified and in order. Erased records have `is_erased`.

        Raises GoneError, another RefusedError, VerificationError or UnavailableError instead of skipping a record.
        """
        async with aclosing(self.read_batches(**options)) as batches:
            async for records in batches:
                for record in records:
                    yield record

    def read_batches(self, **options: Unpack[ReadOptions]) -> AsyncGenerator[list[Record]]:
        """Like `read`, but yields the records of each proof together."""
        return self._log._read(self._address, options)

    async def select_unverified(self, **options: Unpack[SelectOptions]) -> UnverifiedSelection:
        """Asks one node for the records with a key, headers or own times, and believes its answer."""
        request = calls.select_request(self._address, options)
        return calls.selection_of(request, await self._log._call(request))


async def _whole(response: httpx.Response) -> Response:
    body = bytearray()
    async for chunk in response.aiter_raw():
        body += chunk
        if response.status_code != 200 and len(body) > ERROR_BYTES_MAX:
            break
        if len(body) > FILE_LENGTH_MAX:
            raise CatenaryError("The response has more than 64 MiB. Pass a smaller limit")
    return Response(response.status_code, response.headers, bytes(body))


def _problem_of(error: Exception) -> str:
    return "it hasn't answered in time" if isinstance(error, TimeoutError) else f"{type(error).__name__}: {error}"[:300]
