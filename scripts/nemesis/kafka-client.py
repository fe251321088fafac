# A Kafka client that runs until it is ended: `write BROKERS TOPIC PARTITIONS` or `read BROKERS TOPIC GROUP`.
import signal
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer

ended = []
signal.signal(signal.SIGTERM, lambda *_: ended.append(True))
role, brokers, topic, last = sys.argv[1:]

if role == 'write':
    def written(error, _):
        if error:
            print(f'failed {error}', flush=True)

    producer = Producer({'bootstrap.servers': brokers, 'enable.idempotence': True})
    number = 0
    while not ended:
        producer.produce(topic, f'librdkafka {number}', partition=number % int(last), on_delivery=written)
        producer.poll(0.01)
        number += 1
    if producer.flush(120) > 0:
        print('failed some records were not written', flush=True)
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
