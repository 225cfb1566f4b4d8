// Produces with KafkaJS and reads the end offset back, or consumes in a group and prints the sum of the values, for
// the conformance suite: node kafkajs.js produce|consume BOOTSTRAP TOPIC CODEC COUNT
const { Kafka, CompressionTypes, CompressionCodecs, logLevel } = require('kafkajs')
CompressionCodecs[CompressionTypes.Snappy] = require('kafkajs-snappy')

const [, , verb, bootstrap, topic, codec, count] = process.argv
const types = { none: CompressionTypes.None, gzip: CompressionTypes.GZIP, snappy: CompressionTypes.Snappy }

async function consume(kafka) {
  const consumer = kafka.consumer({ groupId: `kafkajs-${topic}`, maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  let sum = 0
  let left = Number(count)
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ message }) => {
      sum += Number(message.value)
      if (--left === 0) resolve()
    }
    consumer.run({ eachMessage }).catch(reject)
  })
  await consumer.disconnect()
  console.log(sum)
}

async function main() {
  const kafka = new Kafka({ clientId: 'conformance', brokers: [bootstrap], logLevel: logLevel.ERROR })
  if (verb === 'consume') return consume(kafka)
  if (verb !== 'produce') throw new Error(`unknown verb ${verb}`)
  const producer = kafka.producer({ idempotent: true })
  await producer.connect()
  const messages = Array.from({ length: Number(count) }, (_, i) => ({ value: String(i + 1).padStart(200, '0'), partition: 0 }))
  await producer.send({ topic, compression: types[codec], messages })
  await producer.disconnect()
  const admin = kafka.admin()
  await admin.connect()
  const [end] = (await admin.fetchTopicOffsets(topic)).filter((p) => p.partition === 0)
  await admin.disconnect()
  if (Number(end.high) !== Number(count)) throw new Error(`end offset is ${end.high}, want ${count}`)
}

main().catch((err) => { console.error(err); process.exit(1) })
