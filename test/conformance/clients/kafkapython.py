"""Consumes with kafka-python, for the conformance suite, and prints the sum of the values.

kafkapython.py BOOTSTRAP TOPIC COUNT
"""
import itertools
import sys

from kafka import KafkaConsumer, TopicPartition

bootstrap, topic, count = sys.argv[1:4]
consumer = KafkaConsumer(bootstrap_servers=bootstrap, auto_offset_reset="earliest", consumer_timeout_ms=60000)
consumer.assign([TopicPartition(topic, 0)])
print(sum(int(record.value) for record in itertools.islice(consumer, int(count))))
consumer.close()
