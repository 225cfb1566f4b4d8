// Makes the attempts to log in that logins_test.go gives it with KafkaJS, and prints a line for each.
const fs = require('fs')
const { Kafka, Partitioners, logLevel } = require('kafkajs')

async function write(attempt) {
  const config = { clientId: 'kafkajs', brokers: attempt.Addrs, logLevel: logLevel.NOTHING, connectionTimeout: 30000, authenticationTimeout: 30000 }
  config.reauthenticationThreshold = 500 // with the default, a session this short is renewed for each request
  if (attempt.CAFile) config.ssl = { ca: fs.readFileSync(attempt.CAFile) }
  if (attempt.KeyFile) config.ssl.key = config.ssl.cert = fs.readFileSync(attempt.KeyFile)
  if (attempt.Protocol.startsWith('SASL')) {
    config.sasl = {
      mechanism: attempt.Mechanism.toLowerCase(), username: attempt.User, password: attempt.Password,
      oauthBearerProvider: async () => ({ value: attempt.Bearer }),
    }
  }
  const producer = new Kafka(config).producer({ createPartitioner: Partitioners.DefaultPartitioner })
  try {
    await producer.connect()
    for (let i = 0; i < attempt.Records; i++) {
      await new Promise((resolve) => setTimeout(resolve, i ? attempt.PauseMs : 0))
      await producer.send({ topic: attempt.Topic, messages: [{ value: 'kafkajs' }] })
    }
  } finally {
    await producer.disconnect()
  }
}

async function main() {
  for (const attempt of JSON.parse(fs.readFileSync(0))) {
    console.log('result:', await write(attempt).then(() => 'ok', (err) => String(err).replaceAll('\n', ' ')))
  }
  process.exit(0) // a refused login leaves its socket open
}

main()
