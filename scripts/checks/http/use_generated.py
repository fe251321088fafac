"""Writes a record with the generated client, reads it, and saves its proof as order.proof."""
import sys

from catenary_client import Client
from catenary_client.api.default import append_records, create_with_records, fetch_proof, read_records
from catenary_client.models import NewRecord

client = Client(base_url=sys.argv[1], raise_on_unexpected_status=True)
assert create_with_records.sync_detailed("orders", client=client, body=[]).status_code == 201
record = NewRecord(key="ada", json={"item": "book"})
written = append_records.sync_detailed("orders", client=client, body=[record], idempotency_key="order-1")

[read] = read_records.sync("orders", client=client)
assert read.token == written.headers["catenary-token"]
print("read", read.key, read.json)

with open("order.proof", "wb") as file:
    file.write(fetch_proof.sync(read.token, client=client).payload.read())
