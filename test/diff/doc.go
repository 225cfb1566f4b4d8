// Package diff sends the same random requests to Tidemark and to Apache Kafka and
// compares the responses. It finds differences that no table and no case covers.
//
// A seed determines the sequence of requests. If the brokers answer differently, the
// sequence is reduced to the requests that are needed to show it.
//
// All random choices are made when a step is created, so the same sequence can be sent
// again under other topic names. Values that always differ (ids, ports, clocks, paths)
// are replaced by names before comparing. Intended differences are listed with their
// reasons in intended_test.go.
//
// Random requests seldom make a group with members, or a transaction. So the describing APIs are also asked in prepared
// scenes, in every version, and no field is left out (describe_test.go). That test fails if such an API is not asked, or
// if a field of its response is empty in every scene, because two empty fields are always equal.
//
// Share groups have scripts instead, and a list of their own (queues_test.go). So has tiered storage, which is
// compared in a soak (tiered_test.go).
package diff
