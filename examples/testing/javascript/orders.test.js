const assert = require("node:assert");
const { test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const { Kafka, Partitioners } = require("kafkajs");

const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(",") });
// When a leader changes, the retries of KafkaJS can drop records and report success. So they are off.
const producer = kafka.producer({ retry: { retries: 0 }, createPartitioner: Partitioners.DefaultPartitioner });

/**
 * Sends all messages again after an error, so some may be written twice.
 * @param {import("kafkajs").ProducerRecord} record
 */
async function send(record) {
  for (let attempt = 1; ; attempt++) {
    try {
      await producer.connect();
      return await producer.send(record);
    } catch (error) {
      if (attempt === 100) throw error;
      await sleep(300);
    }
  }
}

test("an order arrives", { timeout: 60_000 }, async (t) => {
  t.after(() => producer.disconnect());
  await send({ topic: "orders", messages: [{ key: "order-1", value: "two coffees" }] });

  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 100 });
  t.after(() => consumer.disconnect());
  await consumer.subscribe({ topics: ["orders"], fromBeginning: true });
  const order = await new Promise((resolve) => consumer.run({ eachMessage: async ({ message }) => resolve(message) }));
  assert.equal(order.value.toString(), "two coffees");
});

async function control(method, path) {
  const answer = await fetch(process.env.TIDEMARK_CONTROL_URL + path, { method });
  const text = await answer.text();
  assert.ok(answer.ok, text);
  return text;
}

test("payments outlive their leader", { timeout: 60_000 }, async (t) => {
  t.after(() => producer.disconnect());
  await send({ topic: "payments", messages: [{ value: "first" }] });

  const leader = await control("GET", "/topics/payments/partitions/0/leader");
  await control("POST", `/brokers/${leader}/crash`);
  t.after(() => control("POST", `/brokers/${leader}/restart`));
  const [second] = await send({ topic: "payments", messages: [{ value: "second" }] });
  assert.equal(second.baseOffset, "1");
});
