"""Writes numbered records with the protocol's Python client, or prints each record of a stream as a line of JSON."""
import json
import sys
import time

import httpx
from durable_streams import DurableStream, DurableStreamError, FetchError, stream

FAILURES = (DurableStreamError, FetchError, httpx.HTTPError)
PAUSE_SECONDS = 0.05


def write(url, count):
    number = 0
    headers = {"Idempotency-Key": lambda: f"python-{number}"}
    with DurableStream(url, headers=headers, content_type="application/json") as handle:
        while number < count:
            try:
                handle.append({"writer": "python", "number": number})
                number += 1
            except FAILURES:
                pass
            time.sleep(PAUSE_SECONDS)


def read(url, count):
    offset = "-1"
    while count > 0:
        try:
            with stream(url, offset=offset, live="sse", timeout=60) as response:
                for event in response.iter_events(mode="json_batches"):
                    for record in event.data or []:
                        print(json.dumps(record), flush=True)
                        count -= 1
                    offset = event.next_offset
                    if count <= 0:
                        return
        except FAILURES:
            time.sleep(PAUSE_SECONDS)


{"write": write, "read": read}[sys.argv[1]](sys.argv[2], int(sys.argv[3]))
