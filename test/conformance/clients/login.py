"""Makes the attempts to log in that logins_test.go gives it with librdkafka, and prints a line for each."""
import json
import sys
import time

from confluent_kafka import KafkaError, KafkaException, Producer


def write(attempt):
    results = []

    def failed(err):
        if err.code() == KafkaError._AUTHENTICATION:  # the library itself tries again for ever
            results.append(err)

    settings = dict(s.split("=", 1) for s in attempt["Librdkafka"])
    producer = Producer({**settings, "client.id": "librdkafka", "enable.metrics.push": False, "error_cb": failed, "message.timeout.ms": 60000})
    for i in range(attempt["Records"]):
        time.sleep(attempt["PauseMs"] / 1000 if i else 0)
        producer.produce(attempt["Topic"], "librdkafka", on_delivery=lambda err, _msg: results.append(err))
        while not results:
            producer.poll(0.01)
        if err := results.pop(0):
            producer.purge()
            raise KafkaException(err)


for each in json.load(sys.stdin):
    try:
        write(each)
        print("result: ok")
    except KafkaException as e:
        print("result:", str(e).replace("\n", " "))
