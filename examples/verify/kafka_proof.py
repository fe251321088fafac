"""Writes a record with a Kafka client, and verifies its proof: kafka_proof.py HOST:PORT TOPIC STREAM-ID"""
import sys
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, ConfigResource
from verify import verify

server, topic, stream_id = sys.argv[1:]
producer, admin, sent = Producer({"bootstrap.servers": server}), AdminClient({"bootstrap.servers": server}), []
producer.produce(topic, b"paid 42 EUR", b"order-7", partition=0, on_delivery=lambda error, record: sent.append(record))
producer.flush()
[answer] = admin.describe_configs([ConfigResource("topic", f"{topic}-0@{sent[0].offset()}")]).values()
proof = "".join(entry.value for _, entry in sorted(answer.result().items()))
record = verify(proof, stream_id)[sent[0].offset()]
assert (record.key, record.value) == (b"order-7", b"paid 42 EUR")
print(f"{len(proof)} bytes prove offset {sent[0].offset()}: {record}")
