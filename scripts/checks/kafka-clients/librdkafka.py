# Continues the guide's example for Python, which has made `producer` and `consumer`.
import sys

topic, start, end = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])

for number in range(start, end):
    producer.produce(topic, key=f'key {number % 10}', value=f'{number}', headers={'from': 'Python'})
if producer.flush(30) > 0:
    sys.exit('not all records were written')

consumer.subscribe([topic])
for _ in range(start, end):
    message = consumer.poll(30)
    if message is None or message.error():
        sys.exit(f'could not read: {message and message.error()}')
    print(message.value().decode())
consumer.commit(asynchronous=False)
consumer.close()
