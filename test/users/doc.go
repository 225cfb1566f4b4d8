// Package users tests what a secured cluster keeps for each user: passwords, delegation tokens and
// quotas. A soak repeats the tests on Apache Kafka.
package users
