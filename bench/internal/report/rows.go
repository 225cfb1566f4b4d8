package report

import "strings"

// rows has the title of each row. Stored results and command lines may name a row by its code.
var rows = map[string]struct{ code, title string }{
	Tools:             {title: "Kafka's own tools at their defaults, on the local disk"},
	ToolsZones:        {title: "Kafka's own tools at their defaults, on three replicas in three zones"},
	ToolsVolume:       {title: "Kafka's own tools at their defaults, on a model of a gp3"},
	Features:          {title: "Transactions, share groups and new partitions with Java clients, on three replicas in three zones"},
	EvenFlow:          {title: "An even flow of single events through three nodes"},
	Production:        {title: "Production: real clients at a fixed rate, on three secured nodes with three replicas"},
	"lasting":         {title: "Lasting: produce while retention deletes and a consumer reads"},
	"growing":         {title: "A topic that is still growing: the same load before retention deletes"},
	"distance":        {title: "A cluster with distance: three nodes, 1 ms each way, from producer to consumer"},
	"same-promise":    {title: "The same promise: Apache Kafka with flush.messages=1"},
	"tail":            {title: "The tail: from producer to consumer at half of Kafka's lasting rate"},
	"disk":            {title: "The disk, without a broker"},
	"produce":         {"P1", "Bursts of produce, acks=all, batches built in advance"},
	"other-clients":   {"P1b", "Produce with other clients"},
	"fetch":           {"P2", "Fetch"},
	"fetch-tls":       {"P2-TLS", "Fetch over TLS"},
	"cpu":             {"P3", "CPU of the broker"},
	"latency":         {"P4", "End to end latency at a fixed rate, open loop"},
	"cleaner":         {"P4-C", "Produce latency while a compacted topic is cleaned"},
	"replicas":        {"P5", "Three replicas on three nodes of one machine"},
	"failover":        {"P10", "From kill -9 of a leader to the next acknowledged record"},
	"memory":          {"P6", "Memory"},
	"clients":         {title: "Connected clients, each with a waiting fetch"},
	"start":           {"P7", "Start"},
	"throwaway":       {title: "A cluster for a test"},
	"build":           {title: "The build of make run with an empty build cache, and its ten costliest packages"},
	"many-partitions": {"P8", "Ten thousand partitions"},
	"large-group":     {"P9b", "One consumer group (KIP-848) of 1,000 members and 10,000 partitions"},
	"rabbitmq":        {"P12", "The same work with RabbitMQ and NATS JetStream"},
	"queues":          {title: "Queues: share groups and RabbitMQ's quorum queue"},
	"transactions":    {"TX", "Transactions of ten records"},
	"consumers":       {"C1", "Consumer libraries: a handler of 1 ms, key order, 64 at once"},
	"push":            {title: "Push to a local endpoint of 1 ms against the library, key order"},
	"moves":           {title: "A move of replicas at the default rate, beside a producer"},
	"acls":            {title: "SCRAM and 100,000 ACLs against an open node"},
	"sasl-ssl":        {title: "Produce and fetch over SASL_SSL"},
	"balance":         {title: "A plan for 100,000 partitions on 100 brokers, and a second one"},
	"idle-partitions": {title: "Three nodes with many idle partitions of three replicas"},
	"huge-node":       {title: "One node with very many partitions"},
	"controller":      {title: "The controller of 200 brokers and a million partitions"},
	"silence":         {title: "From SIGSTOP of a node until all partitions acknowledge records again"},
	"logins":          {title: "Clients that connect at once, by SASL_SSL with SCRAM-SHA-512"},

	VolumeBare:     {title: "The model of a volume, without a broker"},
	VolumeOverload: {title: "Overload: three brokers are offered three times the rate of their volumes"},
	VolumeCatchUp:  {title: "A topic in sync, while a broker catches up"},
	VolumeReaders:  {title: "A topic in sync, while ten consumers read old records"},
	VolumeSlow:     {title: "One of three volumes takes 3 s for an fsync"},
	VolumeLasting:  {title: "The lasting rate of one node, with a final sync"},
	VolumeWrites:   {title: "What a thin stream to many partitions writes, with a final sync"},
	VolumeStart:    {title: "A start after kill -9, with a cold cache"},
	Compaction:     {title: "Compaction on an idle node"},
}

// RowName returns the name of the row that has this name or code.
func RowName(given string) string {
	for name, row := range rows {
		if row.code != "" && strings.EqualFold(given, row.code) {
			return name
		}
	}
	return strings.ToLower(given)
}
