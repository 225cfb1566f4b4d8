// Package httpaddr parses the addresses of HTTP services, such as a schema registry or Kafka Connect, as people
// type them.
package httpaddr
