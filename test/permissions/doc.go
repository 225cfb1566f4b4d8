// Package permissions checks that each request needs exactly the permissions that it needs in Apache Kafka.
//
// cases_test.go has a harmless request for each API, with what it needs. Each is sent in every version and
// on every listener: by users who have all permissions but one, by users who have a single one or just
// those that are needed, and by a user who has none. An API that a listener advertises must have a case.
//
// registry_test.go does the same for each route of the schema registry.
//
// In a soak, or with TESTKIT_ON=both, the same requests go to Apache Kafka, and the answers are compared.
package permissions
