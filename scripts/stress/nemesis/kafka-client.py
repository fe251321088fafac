# A Kafka client that runs until it is ended: `idempotent BROKERS TOPIC PARTITIONS`, `transactional` with the same
# arguments, or `read BROKERS TOPIC GROUP`.
import itertools
import signal
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer

ended = []
signal.signal(signal.SIGTERM, lambda *_: ended.append(True))
role, brokers, topic, last = sys.argv[1:]

if role == 'idempotent':
    def written(error, _):
        if error:
            print(f'failed {error}', flush=True)

    producer = Producer({'bootstrap.servers': brokers, 'enable.idempotence': True})
    number = 0
    while not ended:
        producer.produce(topic, f'{role} {number}', partition=number % int(last), on_delivery=written)
        producer.poll(0.01)
        number += 1
    if producer.flush(120) > 0:
        print('failed some records were not written', flush=True)
    print(f'wrote {number}', flush=True)
elif role == 'transactional':
    def repeat(call):
        while True:
            try:
                return call(30)
            except KafkaException as exception:
                if not exception.args[0].retriable():
                    raise

    producer = Producer({'bootstrap.servers': brokers, 'transactional.id': role, 'socket.timeout.ms': 2000})
    number = 0
    try:
        repeat(producer.init_transactions)
        for turn in itertools.takewhile(lambda _: not ended, itertools.count()):
            commits = turn % 4 > 0
            producer.begin_transaction()
            try:
                for partition in range(int(last)):
                    value = f'{role if commits else "aborted"} {number + partition}'
                    producer.produce(topic, value, partition=partition)
                producer.flush()
                repeat(producer.commit_transaction if commits else producer.abort_transaction)
                number += int(last) if commits else 0
            except KafkaException as exception:
                if not exception.args[0].txn_requires_abort():
                    raise
                repeat(producer.abort_transaction)
    except KafkaException as exception:
        print(f'failed {exception}', flush=True)
    print(f'wrote {number}', flush=True)
else:
    consumer = Consumer({
        'bootstrap.servers': brokers,
        'group.id': last,
        'auto.offset.reset': 'earliest',
        # with automatic commits, librdkafka may retry an older commit after a newer one has succeeded
        'enable.auto.commit': False
    })
    consumer.subscribe([topic])
    committed = time.monotonic()
    while not ended:
        message = consumer.poll(0.5)
        if message is not None and not message.error():
            print(f'{message.partition()} {message.offset()}', flush=True)
        if time.monotonic() - committed > 1:
            try:
                consumer.commit(asynchronous=False)
            except KafkaException:
                pass  # there was nothing to commit, or the next commit covers it
            committed = time.monotonic()
    consumer.close()
