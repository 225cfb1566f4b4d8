"""Produces and consumes with librdkafka, which pushes its metrics meanwhile, until stdin ends."""
import select
import sys

from confluent_kafka import Consumer, Producer

bootstrap, topic = sys.argv[1:]
producer = Producer({"bootstrap.servers": bootstrap, "client.id": "rd-producer"})
consumer = Consumer({"bootstrap.servers": bootstrap, "client.id": "rd-consumer", "group.id": "rd"})
consumer.subscribe([topic])
while not select.select([sys.stdin], [], [], 0.05)[0]:
    producer.produce(topic, b"v")
    producer.poll(0)
    consumer.consume(100, 0)
producer.flush()
consumer.close()
