// Package users tests what a secured cluster keeps for each user: passwords, delegation tokens and
// quotas. A soak repeats TestUsers on Apache Kafka. TestAdmission shows which requests a node holds back.
package users
