// Package schemas tests the schema registry from the side of its users: Confluent's serializers for Python and
// JavaScript, the verdicts of Apache's own library for Avro, "tidemark schema copy", and examples/schemas.
//
// "make soak" compares 10,000 pairs of Avro schemas in place of 400.
package schemas
