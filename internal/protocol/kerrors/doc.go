// Package kerrors defines Kafka's error codes, and an error type that carries a code from
// where a failure happens to the response.
//
// The codes are those of Errors.java in Apache Kafka 4.4. An error without a code becomes
// UnknownServerError.
package kerrors
