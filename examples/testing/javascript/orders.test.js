const assert = require("node:assert");
const { test } = require("node:test");
const { Kafka, Partitioners } = require("kafkajs");

test("an order arrives", { timeout: 60_000 }, async (t) => {
  const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(",") });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  t.after(() => producer.disconnect());
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ key: "order-1", value: "two coffees" }] });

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
  const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(",") });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  t.after(() => producer.disconnect());
  await producer.connect();
  await producer.send({ topic: "payments", messages: [{ value: "first" }] });

  const leader = await control("GET", "/topics/payments/partitions/0/leader");
  await control("POST", `/brokers/${leader}/crash`);
  t.after(() => control("POST", `/brokers/${leader}/restart`));
  const [second] = await producer.send({ topic: "payments", messages: [{ value: "second" }] });
  assert.equal(second.baseOffset, "1");
});
