// Produces, consumes and administers with confluent-kafka-javascript (librdkafka), for the conformance suite:
// node confluent.js produce|consume|admin BOOTSTRAP TOPIC CODEC COUNT
const assert = require('assert')
const { Kafka, logLevel } = require('@confluentinc/kafka-javascript').KafkaJS

const [, , verb, bootstrap, topic, codec, count] = process.argv
const kafka = new Kafka({ kafkaJS: { brokers: [bootstrap], logLevel: logLevel.ERROR } })

async function produce() {
  const producer = kafka.producer({ kafkaJS: { idempotent: true, compression: codec } })
  await producer.connect()
  await producer.send({ topic, messages: Array.from({ length: Number(count) }, (_, i) => ({ value: String(i + 1).padStart(200, '0'), partition: 0 })) })
  await producer.disconnect()
}

async function consume(groupId = `${topic}-javascript`) {
  const consumer = kafka.consumer({ kafkaJS: { groupId, fromBeginning: true, autoCommit: false } })
  await consumer.connect()
  await consumer.subscribe({ topic })
  let total = 0
  let left = Number(count)
  let offset
  await new Promise((resolve, reject) => {
    consumer.run({
      eachMessage: async ({ message }) => {
        total += Number(message.value)
        offset = message.offset
        if (--left === 0) resolve()
      }
    }).catch(reject)
  })
  await consumer.commitOffsets([{ topic, partition: 0, offset: String(Number(offset) + 1) }])
  await consumer.disconnect()
  return total
}

// Every call of the library's admin client, on a topic and a group that it makes itself.
async function administer() {
  const admin = kafka.admin()
  await admin.connect()
  assert(await admin.createTopics({ topics: [{ topic, numPartitions: 2 }] }))
  assert((await admin.listTopics()).includes(topic), 'listTopics leaves the topic out')
  const [described] = await admin.fetchTopicMetadata({ topics: [topic] })
  assert.strictEqual(described.partitions.length, 2)
  await produce()
  await consume(topic)
  assert.deepStrictEqual((await admin.fetchTopicOffsets(topic)).map((p) => p.high).sort(), ['0', count])
  assert((await admin.listGroups()).groups.some((g) => g.groupId === topic), 'listGroups leaves the group out')
  assert.strictEqual((await admin.describeGroups([topic])).groups[0].groupId, topic)
  const [committed] = await admin.fetchOffsets({ groupId: topic, topics: [topic] })
  assert.strictEqual(committed.partitions.find((p) => p.partition === 0).offset, count)
  await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '1' }] })
  const [group] = await admin.deleteGroups([topic])
  assert.strictEqual(group.errorCode || 0, 0)
  await admin.deleteTopics({ topics: [topic] })
  assert(!(await admin.listTopics()).includes(topic), 'the topic is still there')
  await admin.disconnect()
}

const verbs = { produce, consume, admin: administer }
verbs[verb]().then((out) => {
  if (out !== undefined) console.log(out)
  process.exit(0)
}, (err) => { console.error(err); process.exit(1) })
