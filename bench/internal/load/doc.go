// Package load is the client of the benchmark. It builds the requests of the Kafka
// protocol itself and needs little CPU time, so that the results show the broker and not
// the client.
//
// It has three main drivers. Saturate writes prepared batches with a fixed number of requests
// in flight. Drain fetches partitions to their end. OpenLoop sends each message at a time
// that was fixed beforehand, even if the broker is slow, and measures from that time on.
// So a slow broker cannot hide its delays by slowing down the client (coordinated
// omission). Steady does the same with prepared batches, for high rates.
//
// All drivers work with Apache Kafka, Tidemark and the ceiling. A Conn may be used by one
// goroutine that writes and one that reads. The drivers share nothing.
package load
