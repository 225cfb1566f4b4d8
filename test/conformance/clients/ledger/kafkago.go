package main

import (
	"context"
	"log"
	"time"

	"github.com/segmentio/kafka-go"
)

func runKafkaGo(brokers []string, topic string) {
	ctx := context.Background()
	writer := &kafka.Writer{ // it takes the partitions in turn
		Addr: kafka.TCP(brokers...), Topic: topic, RequiredAcks: kafka.RequireAll,
		BatchTimeout: time.Millisecond, Transport: &kafka.Transport{MetadataTTL: time.Second},
	}
	go eachRound(repeating(func(values [][]byte) error {
		var messages []kafka.Message
		for _, value := range values {
			messages = append(messages, kafka.Message{Value: value})
		}
		return writer.WriteMessages(ctx, messages...)
	}))

	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: brokers, Topic: topic, GroupID: topic, CommitInterval: time.Second, ErrorLogger: log.Default(),
		SessionTimeout: session, HeartbeatInterval: time.Second, JoinGroupBackoff: pause, MaxWait: time.Second,
	})
	for {
		m, err := reader.ReadMessage(ctx)
		if err != nil {
			backOff(err)
			continue
		}
		printRead(int32(m.Partition), m.Offset, m.Value)
	}
}
