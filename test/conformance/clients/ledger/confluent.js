// The program that main.go describes, with confluent-kafka-javascript: node confluent.js BOOTSTRAP TOPIC
const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka } = require('@confluentinc/kafka-javascript').KafkaJS

const partitions = [0, 1, 2, 3, 4, 5]
const pauseMs = 200
const [, , bootstrap, topic] = process.argv
const kafka = new Kafka({ 'bootstrap.servers': bootstrap, 'reconnect.backoff.max.ms': 1000 })

async function produce() {
  const producer = kafka.producer({ 'enable.idempotence': true })
  await producer.connect()
  for (let first = 0; ; first += partitions.length) {
    const messages = partitions.map((partition) => ({ partition, value: String(first + partition) }))
    await producer.send({ topic, messages })
    partitions.forEach((partition) => console.log(`acked ${first + partition}`))
    await sleep(pauseMs)
  }
}

async function consume() {
  const consumer = kafka.consumer({ 'group.id': topic, 'auto.offset.reset': 'earliest' })
  await consumer.connect()
  await consumer.subscribe({ topics: [topic] })
  await consumer.run({
    eachMessage: async ({ partition, message }) => console.log(`read ${partition} ${message.offset} ${message.value}`),
  })
}

// A rejected promise ends the process.
produce()
consume()
