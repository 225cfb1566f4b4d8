package incidents

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit/registrytest"
)

// framedOrder is an edit for send. It makes the value an order of registrytest.ShopSchemas, in version 1 or 2.
func framedOrder(version int) func(*kgo.Record) {
	values := map[int]string{1: "\x00\x00\x00\x00\x01\x02\x00", 2: "\x00\x00\x00\x00\x02\x02\x00\x00"}
	return func(r *kgo.Record) { r.Value = []byte(values[version]) }
}

// addSchemas starts a registry, and returns its address. It writes order.avsc, which can read version 2 of an order and
// not version 1.
func (s *site) addSchemas() string {
	s.write("order.avsc", `{"type":"record","name":"Order","fields":[{"name":"city","type":"string"}]}`)
	return registrytest.Start(s.t, registrytest.ShopSchemas()...)
}

// addAvroTopic returns the names {avro} and {registry}, each followed by what it stands for.
func (h *healthySite) addAvroTopic() []string {
	topic := h.topic("avro", 2)
	h.send(topic, ids("a", 20), framedOrder(2))
	h.write("object.json", `{"type":"object"}`)
	return []string{"{avro}", topic, "{registry}", h.addSchemas()}
}

// schemaQuestions has a topic with one old record among many, and a topic without it.
func schemaQuestions(s *site) (all []question) {
	registry := s.addSchemas()
	for _, c := range []scene{{s, "healthy", false}, {s, "damaged", true}} {
		topic := c.topic(c.stem+"-avro", int32(c.either(2, 1))) // so that hiding a partition hides the old record
		c.send(topic, ids("a", 20), framedOrder(2))
		c.send(topic, ids("b", 1), framedOrder(c.either(2, 1)))
		check := c.asking("schema check %s order.avsc --schema-registry %s", topic, registry)
		remove := c.asking("schema delete sales-value --version 1 --permanent --dry-run --topic %s --schema-registry %s", topic, registry)
		all = append(all,
			question{judge: "schema check", name: c.stem, truth: c.either(0, 2), asks: ofRecords, ask: check},
			question{judge: "schema delete", name: c.stem, truth: c.either(0, 4), asks: ofRecords, ask: remove})
	}
	return all
}
