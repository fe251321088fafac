"""Prints the last record of a topic with kafka-python, whose version 2.0.6 logs in with SaslHandshake 0."""
import sys

from kafka import KafkaConsumer, TopicPartition

server, ca, mechanism, user, password, topic = sys.argv[1:]
consumer = KafkaConsumer(bootstrap_servers=server, security_protocol='SASL_SSL', ssl_cafile=ca, api_version=(2, 5),
                         sasl_mechanism=mechanism, sasl_plain_username=user, sasl_plain_password=password,
                         consumer_timeout_ms=60000)
partition = TopicPartition(topic, 0)
consumer.assign([partition])
consumer.seek(partition, consumer.end_offsets([partition])[partition] - 1)
print(next(consumer).value.decode())
