// Reads the lines of serializers.py with Confluent's deserializers, and prints each value as JSON.
//
//   node deserializers.js REGISTRY
//
// The package's main file would also load the key management of several clouds, so only these parts are required.
const part = (name) => require(`@confluentinc/schemaregistry/dist/${name}`);
const { SchemaRegistryClient } = part('schemaregistry-client');
const { SerdeType } = part('serde/serde');
const deserializers = {
  avro: part('serde/avro').AvroDeserializer,
  protobuf: part('serde/protobuf').ProtobufDeserializer,
  json: part('serde/json').JsonDeserializer,
};

async function main() {
  for (const line of require('fs').readFileSync(0, 'utf8').trim().split('\n')) {
    const { topic, value, headers } = JSON.parse(line);
    if (topic === 'after-a-map') {
      continue; // Python counts the entries of maps among the nested messages, and this library does not
    }
    for (const name of Object.keys(headers)) {
      headers[name] = Buffer.from(headers[name], 'base64');
    }
    const client = new SchemaRegistryClient({ baseURLs: [process.argv[2]], createAxiosDefaults: { timeout: 120000 } });
    const deserializer = new deserializers[topic](client, SerdeType.VALUE, { validate: true });
    const read = await deserializer.deserialize(topic, Buffer.from(value, 'base64'), headers);
    console.log(JSON.stringify(read, (key, member) => (key === '$typeName' ? undefined : member)));
  }
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
