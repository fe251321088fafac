"""The blocking interface.

It runs the asynchronous client in a thread of its own. A blocking socket only has a timeout for each read, so a node
that sends one byte at a time could hold a request forever.
"""

import asyncio
import threading
from collections.abc import Awaitable, Generator, Iterable
from typing import Self, Unpack

from . import aio
from .calls import Appended, AppendOptions, SelectOptions, UnverifiedSelection
from .errors import CatenaryError
from .reading import ReadOptions
from .verify import Record


def connect(urls: str | Iterable[str], **options: Unpack[aio.ConnectOptions]) -> Log:
    """Returns a client for the HTTP API of these nodes. It sends nothing yet. Each URL must be another node."""
    return Log(aio.connect(urls, **options))


class Log:
    """A client of one cluster, which threads can share. Close it, or use it in `with`. After a fork, connect again."""

    def __init__(self, log: aio.Log) -> None:
        self._log, self._loop = log, asyncio.new_event_loop()
        self._lock, self._is_closed = threading.Lock(), False
        self._thread = threading.Thread(target=self._serve, name="catenary", daemon=True)
        self._thread.start()

    def stream(self, name: str, *, id: str | None = None, partition_id: str | None = None) -> Stream:
        """Returns an existing stream, or a partition such as `orders/3`.

        Verified reads and signatures need the stream's `id`, from a source that you trust. To sign records for a
        partition after the first, also pass the `partition_id`.
        """
        return Stream(self, self._log.stream(name, id=id, partition_id=partition_id))

    def close(self) -> None:
        """Closes the connections. Calls in other threads then raise `concurrent.futures.CancelledError`."""
        with self._lock:
            if not self._is_closed:
                self._is_closed = True
                self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _serve(self) -> None:
        with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
            runner.get_loop().run_forever()
            runner.run(self._shut_down())

    async def _shut_down(self) -> None:
        calls = asyncio.all_tasks() - {asyncio.current_task()}
        for call in calls:
            call.cancel()
        await asyncio.gather(*calls, return_exceptions=True)
        await self._log.close()

    def _wait[T](self, call: Awaitable[T]) -> T:
        async def run() -> T:
            return await call

        with self._lock:
            if self._is_closed or not self._thread.is_alive():
                if asyncio.iscoroutine(call):
                    call.close()
                raise CatenaryError("The client is closed, or was created before a fork. Connect again")
            future = asyncio.run_coroutine_threadsafe(run(), self._loop)
        try:
            return future.result()
        finally:
            future.cancel()  # after Ctrl-C


class Stream:
    """A stream, or one of its partitions."""

    def __init__(self, log: Log, stream: aio.Stream) -> None:
        self._log, self._stream = log, stream

    def append(self, value: object, **options: Unpack[AppendOptions]) -> Appended:
        """Writes a record once, and returns when a majority of the copies has it on disk.

        Bytes are written as they are, and any other value as JSON. After a failure, the call repeats the request at
        other nodes. Raises ConditionError, IdConflictError, another RefusedError, or UnavailableError.
        """
        return self._log._wait(self._stream.append(value, **options))

    def end(self) -> str:
        """Returns the offset at which the stream ends, for the condition `if_offset`."""
        return self._log._wait(self._stream.end())

    def read(self, **options: Unpack[ReadOptions]) -> Generator[Record]:
        """Yields every record after a token, verified and in order. Erased records have `is_erased`.

        Raises GoneError, another RefusedError, VerificationError or UnavailableError instead of skipping a record.
        """
        for records in self.read_batches(**options):
            yield from records

    def read_batches(self, **options: Unpack[ReadOptions]) -> Generator[list[Record]]:
        """Like `read`, but yields the records of each proof together."""
        # If the caller stops early, the event loop closes the abandoned generator, and with it the response.
        batches = self._stream.read_batches(**options)

        async def next_batch() -> list[Record] | None:
            return await anext(batches, None)

        while (records := self._log._wait(next_batch())) is not None:
            yield records

    def select_unverified(self, **options: Unpack[SelectOptions]) -> UnverifiedSelection:
        """Asks one node for the records with a key, headers or own times, and believes its answer."""
        return self._log._wait(self._stream.select_unverified(**options))
