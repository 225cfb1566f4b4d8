"""The program that main.go describes, with confluent-kafka: confluent.py BOOTSTRAP TOPIC"""
import itertools
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

PARTITIONS = 6
PAUSE_SECONDS = 0.2


def delivered(error: KafkaError | None, record: Message) -> None:
    if error:
        raise KafkaException(error)
    print("acked", int(record.value()))


bootstrap, topic = sys.argv[1:3]
settings = {"bootstrap.servers": bootstrap, "reconnect.backoff.max.ms": 1000}
producer = Producer({**settings, "enable.idempotence": True})
consumer = Consumer({**settings, "group.id": topic, "auto.offset.reset": "earliest"})
consumer.subscribe([topic])
for first in itertools.count(step=PARTITIONS):
    for partition in range(PARTITIONS):
        producer.produce(topic, str(first + partition), partition=partition, on_delivery=delivered)
    time.sleep(PAUSE_SECONDS)
    producer.poll(0)
    for record in consumer.consume(1000, timeout=0):
        if record.error():
            print(record.error(), file=sys.stderr)
        else:
            print("read", record.partition(), record.offset(), int(record.value()))
    sys.stdout.flush()
