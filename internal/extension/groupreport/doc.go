// Package groupreport names the tagged fields in which a group coordinator tells more about a group than Apache
// Kafka does (docs/formats/wire.md).
package groupreport
