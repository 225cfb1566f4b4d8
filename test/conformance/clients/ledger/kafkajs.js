// The program that main.go describes, with KafkaJS: node kafkajs.js BOOTSTRAP TOPIC
const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka, Partitioners } = require('kafkajs')

const partitions = [0, 1, 2, 3, 4, 5]
const pauseMs = 200
const [, , bootstrap, topic] = process.argv
const kafka = new Kafka({ brokers: bootstrap.split(','), retry: { maxRetryTime: 1000 } })

/** @param {() => Promise<void>} attempt */
async function repeat(attempt) {
  for (;;) {
    try {
      return await attempt()
    } catch (error) {
      console.error(String(error))
      await sleep(pauseMs)
    }
  }
}

async function produce() {
  // The library's own retry leaves out the records whose new leader has already answered this send().
  const producer = kafka.producer({ retry: { retries: 0 }, createPartitioner: Partitioners.DefaultPartitioner })
  for (let first = 0; ; first += partitions.length) {
    const messages = partitions.map((partition) => ({ partition, value: String(first + partition) }))
    await repeat(async () => {
      await producer.connect()
      await producer.send({ topic, messages })
    })
    messages.forEach(({ value }) => console.log(`acked ${value}`))
    await sleep(pauseMs)
  }
}

async function consume() {
  const consumer = kafka.consumer({ groupId: topic, sessionTimeout: 6000, heartbeatInterval: 1000, maxWaitTimeInMs: 500 })
  // The library gives a consumer up for good if no broker names its coordinator.
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    if (!payload.restart) setTimeout(consume, pauseMs)
  })
  await repeat(async () => {
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
  })
  await consumer.run({
    autoCommitInterval: 1000,
    eachMessage: async ({ partition, message }) => console.log(`read ${partition} ${message.offset} ${message.value}`),
  })
}

// A rejected promise ends the process.
produce()
consume()
