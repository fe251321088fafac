"""Copies each row of the table audit_outbox to a stream, exactly once. Start it again whenever it fails.

It finds PostgreSQL by the usual variables, such as PGHOST, and needs the packages psycopg and confluent-kafka.
After a restore of the cluster, run `UPDATE audit_outbox SET sent = NULL`. The stream then gets the lost events again,
and ignores the others.
"""
import argparse
import json
import sys
import time

import psycopg
from confluent_kafka import Producer

# Sent rows must stay for longer than the time between two backups, and for less than the stream's id window.
KEEP_SENT = "2 days"
DELIVERY_SECONDS = 60
# A row must always become the same key and value, because the stream refuses other data under a known id.
UNSENT = """
    SELECT position, id::text, customer, actor, action,
        json_build_object('id', id, 'at', at AT TIME ZONE 'UTC', 'details', details)::text
    FROM audit_outbox WHERE sent IS NULL ORDER BY position LIMIT 500"""


def send(producer, stream, rows):
    """Returns once the stream has all rows. Otherwise it ends the program."""
    errors = []
    for _, event_id, customer, actor, action, value in rows:
        headers = {"actor": actor, "action": action, "catenary-id": event_id}
        producer.produce(stream, value, customer, headers=headers, on_delivery=lambda error, _: errors.append(error))
    if producer.flush(DELIVERY_SECONDS) > 0:
        sys.exit(f"The nodes haven't acknowledged the events within {DELIVERY_SECONDS} seconds. Start the relay again")
    if reasons := {error.str() for error in errors if error is not None}:
        sys.exit(f"Could not write the events: {'; '.join(reasons)}")


def relay(db, producer, stream, is_once):
    db.execute("SELECT pg_advisory_lock(hashtext('audit_outbox'))")  # Further relays wait here.
    while True:
        rows = db.execute(UNSENT).fetchall()
        if rows:
            send(producer, stream, rows)
            db.execute("UPDATE audit_outbox SET sent = now() WHERE position = ANY(%s)", [[row[0] for row in rows]])
        db.execute("DELETE FROM audit_outbox WHERE sent < now() - %s::interval", [KEEP_SENT])
        if not rows and is_once:
            return
        if not rows:
            time.sleep(0.1)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("servers", help="the nodes' ports for Kafka clients: HOST:PORT,HOST:PORT,...")
    parser.add_argument("stream")
    parser.add_argument("--once", action="store_true", help="end when all rows are sent, instead of waiting for more")
    parser.add_argument("--config", type=open, help="a JSON file with further settings of the client, such as a login")
    given = parser.parse_args()
    settings = json.load(given.config) if given.config else {}
    producer = Producer(settings | {"bootstrap.servers": given.servers, "enable.idempotence": True})
    with psycopg.connect(autocommit=True) as db:
        relay(db, producer, given.stream, given.once)


if __name__ == "__main__":
    main()
