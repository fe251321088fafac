"""Adapts Catenary to the DCBRecorder of the library eventsourcing, and runs that library's tests. See check-dcb.ts.

An event's type and tags are the headers `type` and `tag`, and its position is its height plus one. The adapter neither
filters events nor decides conditions.
"""
import json
import sys
import unittest
from http.client import HTTPConnection

from eventsourcing.dcb import api, tests
from eventsourcing.dcb.popo import SimpleDCBReadResponse
from eventsourcing.persistence import IntegrityError

PORT = int(sys.argv.pop())


def clause_of(item):
    headers = [["tag", tag] for tag in item.tags]
    if item.types:
        headers.append(["type", item.types])
    return {"headers": headers} if headers else {}


def selection_of(query, after):
    where = [clause_of(item) for item in query.items] if query and query.items else {}
    return {"where": where, "from": after or 0}


def record_of(event):
    return {"headers": [["type", event.type], *(["tag", tag] for tag in event.tags)], "value": event.data.hex()}


def event_of(line):
    kind, *tags = (value for _, value in line["headers"])
    return api.DCBSequencedEvent(api.DCBEvent(kind, bytes.fromhex(line["value"]), tags), line["height"] + 1)


def call(**request):
    connection = HTTPConnection("127.0.0.1", PORT, timeout=60)
    try:
        connection.request("POST", "/", json.dumps(request))
        for line in map(json.loads, connection.getresponse()):
            if line.get("error") == "SelectorConflictError":
                raise IntegrityError(line["message"])
            if "error" in line:
                raise RuntimeError(line["message"])
            yield line
    finally:
        connection.close()


class Recorder(api.DCBRecorder):
    def __init__(self, name):
        self.name = name

    def read(self, query=None, *, after=None, limit=None):
        # For Catenary, a limit of 0 means no limit.
        if limit == 0:
            return SimpleDCBReadResponse(iter([]), None)
        *lines, end = call(name=self.name, options={**selection_of(query, after), "limit": limit or 0})
        events = [event_of(line) for line in lines]
        if limit is None:
            return SimpleDCBReadResponse(iter(events), end["position"] or None)
        return SimpleDCBReadResponse(iter(events), events[-1].position if events else None)

    def append(self, events, condition=None):
        options = {"ifNone": selection_of(condition.fail_if_events_match, condition.after)} if condition else {}
        [result] = call(name=self.name, records=[record_of(event) for event in events], options=options)
        return result["height"] + len(result["tokens"])

    def subscribe(self, query=None, *, after=None):
        return Subscription(self, query, after)


class Subscription(api.DCBSubscription):
    def __init__(self, recorder, query, after):
        super().__init__(recorder, query, after)
        self.lines = call(name=recorder.name, options={**selection_of(query, after), "follow": True})

    def __next__(self):
        return event_of(next(self.lines))

    def stop(self):
        self.lines.close()


class CatenaryTest(tests.DCBRecorderTestCase):
    def test_append_read(self):
        self._test_append_read(Recorder("read"))

    def test_append_subscribe(self):
        self._test_append_subscribe(Recorder("subscribe"))


unittest.main(verbosity=2)
