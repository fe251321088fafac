"""What the benchmark measures of librdkafka besides throughput: COMMAND SERVERS TOPIC NUMBER."""
import json
import sys
import time

from confluent_kafka import OFFSET_END, Consumer, Producer, TopicPartition

RECORD = b'x' * 100
# between two records of the counting producer, in seconds
COUNT_EVERY = 0.002
COMMIT_EVERY = 0.1
TIMEOUT = 60


def one_in_flight(servers, topic, seconds):
    """Prints how long each record took to be acknowledged, in ms, with nothing else in flight."""
    producer = Producer({'bootstrap.servers': servers, 'linger.ms': 0})
    times = []
    acknowledged = []
    end = time.perf_counter() + seconds
    while time.perf_counter() < end:
        start = time.perf_counter()
        producer.produce(topic, RECORD, on_delivery=lambda error, _: acknowledged.append(error))
        while not acknowledged:
            producer.poll(1)
        if acknowledged.pop() is None:
            times.append((time.perf_counter() - start) * 1000)
    print(json.dumps(times))


def count(servers, topic, seconds):
    """Writes numbers with an idempotent producer. Prints how many, and the longest time without an acknowledgement, in ms."""
    producer = Producer({'bootstrap.servers': servers, 'enable.idempotence': True})
    written = 0
    last = None
    longest = 0

    def acknowledge(error, _):
        nonlocal last, longest
        if error is not None:
            sys.exit(str(error))
        now = time.perf_counter()
        longest = max(longest, now - (last or now))
        last = now

    end = time.perf_counter() + seconds
    while time.perf_counter() < end:
        producer.produce(topic, str(written), on_delivery=acknowledge)
        written += 1
        producer.poll(COUNT_EVERY)
    if producer.flush(30) > 0:
        sys.exit('some records were not acknowledged')
    print(json.dumps({'written': written, 'longestMs': longest * 1000}))


def idle(servers, topic, consumers):
    """Keeps consumers at the end of a topic until its input ends."""
    kept = []
    for _ in range(int(consumers)):
        consumer = Consumer({'bootstrap.servers': servers, 'group.id': 'idle', 'enable.auto.commit': False})
        consumer.assign([TopicPartition(topic, 0, OFFSET_END)])
        kept.append(consumer)
    print('ready', flush=True)
    sys.stdin.read()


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


COMMANDS = {
    'one': one_in_flight, 'count': count, 'idle': idle, 'idempotent': idempotent, 'transactional': transactional,
    'offsets': with_offsets, 'stage': stage,
}
command, servers, topic, number = sys.argv[1:]
COMMANDS[command](servers, topic, float(number))
