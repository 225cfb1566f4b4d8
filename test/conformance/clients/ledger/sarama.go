package main

import (
	"context"
	"time"

	"github.com/IBM/sarama"
)

func runSarama(brokers []string, topic string) {
	cfg := sarama.NewConfig()
	cfg.Producer.RequiredAcks = sarama.WaitForAll
	cfg.Producer.Return.Successes = true
	cfg.Producer.Partitioner = sarama.NewManualPartitioner
	cfg.Consumer.Offsets.Initial = sarama.OffsetOldest
	cfg.Consumer.Retry.Backoff = pause
	cfg.Consumer.Group.Session.Timeout = session
	cfg.Consumer.Group.Heartbeat.Interval = time.Second
	cfg.Consumer.Group.Rebalance.Retry.Backoff = pause

	producer, err := sarama.NewSyncProducer(brokers, cfg)
	must(err)
	go eachRound(repeating(func(values [][]byte) error {
		var messages []*sarama.ProducerMessage
		for p, value := range values {
			messages = append(messages, &sarama.ProducerMessage{Topic: topic, Partition: int32(p), Value: sarama.ByteEncoder(value)})
		}
		return producer.SendMessages(messages)
	}))

	group, err := sarama.NewConsumerGroup(brokers, topic, cfg)
	must(err)
	for {
		if err := group.Consume(context.Background(), []string{topic}, claimPrinter{}); err != nil {
			backOff(err)
		}
	}
}

type claimPrinter struct{}

func (claimPrinter) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (claimPrinter) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (claimPrinter) ConsumeClaim(s sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		printRead(m.Partition, m.Offset, m.Value)
		s.MarkMessage(m, "")
	}
	return nil
}
