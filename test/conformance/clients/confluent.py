"""Produces, consumes and administers with confluent-kafka (librdkafka), for the conformance suite.

confluent.py produce|consume|admin BOOTSTRAP TOPIC CODEC COUNT
"""
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, ConsumerGroupTopicPartitions, Producer, TopicCollection, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic, OffsetSpec

verb, bootstrap, topic, codec, count = sys.argv[1:6]
count = int(count)


def produce():
    failed = []
    p = Producer({
        "bootstrap.servers": bootstrap, "compression.codec": codec, "acks": "all",
        "enable.idempotence": True, "linger.ms": 5,
    })
    for i in range(1, count + 1):
        p.produce(topic, str(i).zfill(200), partition=0, on_delivery=lambda err, _msg: failed.append(err) if err else None)
        p.poll(0)
    left = p.flush(30)
    if left or failed:
        sys.exit(f"{left} not sent, failed: {failed[:3]}")


def read(c):
    """Sums up the next records, count of them."""
    total, seen, deadline = 0, 0, time.time() + 60
    while seen < count and time.time() < deadline:
        m = c.poll(1.0)
        if m is None:
            continue
        if m.error():
            sys.exit(str(m.error()))
        total += int(m.value())
        seen += 1
    if seen < count:
        sys.exit(f"only {seen} of {count} records within a minute")
    return total


def consume():
    c = Consumer({"bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False})
    c.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    print(read(c))
    c.close()


def administer():
    """The calls of the admin client, on a topic and a group of its own, and a subscription by pattern."""
    admin = AdminClient({"bootstrap.servers": bootstrap})
    group, first = topic, TopicPartition(topic, 0)

    def done(futures):
        for f in futures.values():
            f.result(30)
        return next(iter(futures.values())).result()

    done(admin.create_topics([NewTopic(topic, 1, 1)]))
    done(admin.create_partitions([NewPartitions(topic, 2)]))
    listed = admin.list_topics(timeout=30).topics  # all topics: librdkafka sends bytes behind the last field here
    assert len(listed[topic].partitions) == 2, listed
    assert len(done(admin.describe_topics(TopicCollection([topic]))).partitions) == 2
    assert admin.describe_cluster().result(30).controller is not None

    setting = ConfigResource(ConfigResource.Type.TOPIC, topic, incremental_configs=[
        ConfigEntry("retention.ms", "123456", incremental_operation=AlterConfigOpType.SET)])
    done(admin.incremental_alter_configs([setting]))
    deadline = time.time() + 30  # the controller answers before the broker has the change
    while done(admin.describe_configs([ConfigResource(ConfigResource.Type.TOPIC, topic)]))["retention.ms"].value != "123456":
        assert time.time() < deadline, "retention.ms is not changed"
        time.sleep(0.01)

    produce()
    c = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest"})
    c.subscribe(["^" + topic + "$"])
    read(c)
    c.commit(asynchronous=False)
    c.close()
    assert done(admin.list_offsets({first: OffsetSpec.latest()})).offset == count
    assert group in [g.group_id for g in admin.list_consumer_groups().result(30).valid]
    assert done(admin.describe_consumer_groups([group])).group_id == group
    committed = done(admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])).topic_partitions
    assert [p.offset for p in committed if p.partition == 0] == [count], committed
    done(admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, [TopicPartition(topic, 0, 1)])]))
    assert done(admin.delete_records([TopicPartition(topic, 0, 1)])).low_watermark == 1
    done(admin.delete_consumer_groups([group]))
    done(admin.delete_topics([topic]))


{"produce": produce, "consume": consume, "admin": administer}[verb]()
