package main

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func runFranzGo(brokers []string, topic string) {
	ctx := context.Background()
	client, err := kgo.NewClient(
		kgo.SeedBrokers(brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic),
		kgo.MetadataMinAge(time.Second), kgo.FetchMaxWait(time.Second),
	)
	must(err)
	go eachRound(func(values [][]byte) {
		for p, value := range values {
			client.Produce(ctx, &kgo.Record{Topic: topic, Partition: int32(p), Value: value}, func(_ *kgo.Record, err error) {
				must(err)
				printAcked(value)
			})
		}
	})
	for {
		fetches := client.PollFetches(ctx)
		fetches.EachRecord(func(r *kgo.Record) { printRead(r.Partition, r.Offset, r.Value) })
		if err := fetches.Err(); err != nil {
			backOff(err)
		}
	}
}
