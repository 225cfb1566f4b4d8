"""Works off a queue with the ShareConsumer of confluent-kafka (librdkafka), for the conformance suite.

share.py BOOTSTRAP NAME COUNT

NAME is the topic and the share group. The records are the numbers from 0 to COUNT-1. Of every three, the first is
accepted, the second is released once, and the third is rejected. It prints NUMBER/DELIVERY for each delivery.
"""
import sys
import time

from confluent_kafka import AcknowledgeType, ShareConsumer

bootstrap, name, left = sys.argv[1], sys.argv[2], int(sys.argv[3])
deadline = time.time() + 180
settings = {"bootstrap.servers": bootstrap, "group.id": name, "share.acknowledgement.mode": "explicit", "enable.metrics.push": False}
with ShareConsumer(settings) as consumer:
    consumer.subscribe([name])
    while left > 0:
        assert time.time() < deadline, f"{left} records are not finished"
        for m in consumer.poll(0.2):
            assert not m.error(), m.error()
            number = int(m.value())
            print(f"{number}/{m.delivery_count()}")
            if number % 3 == 1 and m.delivery_count() == 1:
                consumer.acknowledge(m, AcknowledgeType.RELEASE)
                continue
            consumer.acknowledge(m, AcknowledgeType.REJECT if number % 3 == 2 else AcknowledgeType.ACCEPT)
            left -= 1
        failed = {p: err for p, err in consumer.commit_sync().items() if err}
        assert not failed, failed
