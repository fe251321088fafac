"""What the benchmark measures of librdkafka with transactions: COMMAND SERVERS TOPIC NUMBER."""
import json
import sys
import time

from confluent_kafka import Consumer, Producer, TopicPartition

RECORD = b'x' * 100
COMMIT_EVERY = 0.1
TIMEOUT = 60


def write(producer, topic, seconds):
    """Writes as fast as the producer accepts records, and returns their number."""
    written = 0
    end = time.perf_counter() + seconds
    while time.perf_counter() < end:
        try:
            for _ in range(100):
                producer.produce(topic, RECORD)
                written += 1
        except BufferError:
            producer.poll(0.001)
    return written


def transactional_producer(servers, name, **settings):
    producer = Producer({'bootstrap.servers': servers, 'transactional.id': name, **settings})
    producer.init_transactions(TIMEOUT)
    return producer


def idempotent(servers, topic, seconds):
    """Writes without transactions, and prints the number of records."""
    producer = Producer({'bootstrap.servers': servers, 'enable.idempotence': True})
    written = write(producer, topic, seconds)
    if producer.flush(TIMEOUT) > 0:
        sys.exit('some records were not acknowledged')
    print(written)


def transactional(servers, topic, seconds):
    """Writes with a commit every 100 ms, and prints the number of records."""
    producer = transactional_producer(servers, topic)
    written = 0
    end = time.perf_counter() + seconds
    while time.perf_counter() < end:
        producer.begin_transaction()
        written += write(producer, topic, COMMIT_EVERY)
        producer.commit_transaction(TIMEOUT)
    print(written)


def with_offsets(servers, topic, seconds):
    """Prints how long each transaction with one record and one offset took, in ms."""
    producer = transactional_producer(servers, topic, **{'linger.ms': 0})
    consumer = Consumer({'bootstrap.servers': servers, 'group.id': topic})
    group = consumer.consumer_group_metadata()
    times = []
    end = time.perf_counter() + seconds
    while time.perf_counter() < end:
        start = time.perf_counter()
        producer.begin_transaction()
        producer.produce(topic, RECORD)
        producer.send_offsets_to_transaction([TopicPartition(topic, 0, len(times))], group, TIMEOUT)
        producer.commit_transaction(TIMEOUT)
        times.append((time.perf_counter() - start) * 1000)
    print(json.dumps(times))


def stage(servers, topic, mebibytes):
    """Leaves a transaction of this size open."""
    producer = transactional_producer(servers, topic, **{'transaction.timeout.ms': 900_000})
    producer.begin_transaction()
    for index in range(int(mebibytes) * 64):
        producer.produce(topic, b'x' * 16_300)
        if index % 1024 == 0:
            producer.flush(TIMEOUT)
    if producer.flush(TIMEOUT) > 0:
        sys.exit('some records were not acknowledged')


COMMANDS = {'idempotent': idempotent, 'transactional': transactional, 'offsets': with_offsets, 'stage': stage}
command, servers, topic, number = sys.argv[1:]
COMMANDS[command](servers, topic, float(number))
