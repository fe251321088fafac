"""Prints the verified records of a stream as JSON. The login comes from CATENARY_USER and CATENARY_PASSWORD."""

import argparse
import os
import sys

import catenary

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("name")
parser.add_argument("id")
parser.add_argument("urls", nargs="+")
parser.add_argument("--after", metavar="TOKEN")
parser.add_argument("--follow", action="store_true")
parser.add_argument("--recovery-key", action="append", default=[], metavar="PEER-ID")
parser.add_argument("--timeout-seconds", type=float, default=30)
parser.add_argument("--retry-seconds", type=float, default=60)
given = parser.parse_args()

with catenary.connect(
    given.urls,
    user=os.environ.get("CATENARY_USER"),
    password=os.environ.get("CATENARY_PASSWORD"),
    timeout_seconds=given.timeout_seconds,
    retry_seconds=given.retry_seconds,
) as log:
    stream = log.stream(given.name, id=given.id)
    try:
        for record in stream.read(after=given.after, follow=given.follow, recovery_keys=given.recovery_key):
            sys.stdout.buffer.write(f"{record.to_line()}\n".encode())
            sys.stdout.flush()
    except catenary.CatenaryError as error:
        sys.exit(str(error))
