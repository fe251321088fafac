"""Uses each call of the installed package against real nodes, and prints the records that it has verified."""

import asyncio
import json
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime

import catenary
import catenary.aio
from pytest import raises

given = json.loads(sys.argv[1])
login = dict(user=given["user"], password=given["password"])
key = catenary.Key.load(given["keyFile"])
assert key.peer_id == given["peerId"]

with catenary.connect(given["urls"], **login) as log:
    trail = log.stream("trail", id=given["trail"])
    empty = trail.end()
    first = trail.append({"n": 2**70}, key="u7", headers={"action": "login"}, id="event-1", if_offset=empty)
    again = trail.append({"n": 2**70}, key="u7", headers={"action": "login"}, id="event-1", if_offset=empty)
    assert (first.is_repeat, again.is_repeat, again.token) == (False, True, first.token)
    with raises(catenary.IdConflictError):
        trail.append("another", key="u7", id="event-1")
    with raises(catenary.ConditionError):
        trail.append("too late", if_offset=empty)
    with raises(catenary.RefusedError, match="status 404"):
        log.stream("missing").append(1)

    happened = datetime(1995, 1, 1, tzinfo=UTC)
    trail.append(b"\xff" * 300, key=b"\0", record_time=happened, sign=key, if_offset=first.next_offset)
    trail.append(catenary.TOMBSTONE, key="u7", headers=[("é", None)], sign=key)
    login_event, binary, tombstone = trail.read()
    assert (login_event.json(), login_event.token, login_event.author) == ({"n": 2**70}, first.token, None)
    assert (binary.value, binary.record_time, binary.author) == (b"\xff" * 300, 788_918_400_000, key.peer_id)
    assert (tombstone.value, tombstone.is_erased, tombstone.author) == (None, False, key.peer_id)

    page = trail.select_unverified(key="u7", limit=1)
    rest = trail.select_unverified(key="u7", offset=page.next_offset)
    assert ([each.json for each in page.records], page.has_more) == ([{"n": 2**70}], True)
    assert ([each.is_tombstone for each in rest.records], rest.has_more) == ([True], False)
    assert [each.token for each in trail.select_unverified(headers={"action": "login"}).records] == [first.token]
    where = {"key": ["u7", "u8"], "time": {"from": datetime(1970, 1, 2, tzinfo=UTC)}}
    newest = trail.select_unverified(where=where, last=1)
    earlier = trail.select_unverified(where=where, last=2, until=newest.previous)
    assert ([each.token for each in earlier.records], earlier.previous) == ([first.token], None)

    whole, second = given["parted"]
    partition = log.stream("parted/1", id=whole, partition_id=second)
    partition.append("signed", sign=key)
    assert [(each.partition, each.author) for each in partition.read()] == [(1, key.peer_id)]
    with raises(catenary.RefusedError, match="partition"):
        log.stream("parted", id=whole).append("for which partition?", sign=key)

    with ThreadPoolExecutor(4) as threads:
        assert len({each.token for each in threads.map(trail.append, ["equal"] * 4)}) == 4


async def main():
    async with catenary.aio.connect(given["urls"], **login) as log:
        trail = log.stream("trail", id=given["trail"])
        last = await trail.append("last")
        async for record in trail.read(follow=True):
            print(record.to_line())
            if record.token == last.token:
                break


asyncio.run(main())
