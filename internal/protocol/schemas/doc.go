// Package schemas parses the schemas of a registry, which are Avro, Protobuf or JSON Schema. It gives their normal
// form, and says whether a reader with one schema can read what was written with another. The registry in a node and
// the tools share it.
//
// Invariants: nothing is fetched; the caller hands over the text of every reference. The work for a schema or a
// comparison is bounded by the limits in schema.go. A refusal errs on the safe side: what cannot be decided is refused.
// The package keeps no state. A Schema does not change, so it may be used concurrently. It is many times as large as
// its text, so whoever has many schemas keeps their texts, and parses them again.
package schemas
