package shop

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/tidemarktest"
)

func start(t *testing.T, nodes int) (*tidemarktest.Cluster, context.Context) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return tidemarktest.Start(t, tidemarktest.Options{Nodes: nodes, Topics: []tidemarktest.Topic{{Name: "orders"}}}), ctx
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestFranzGoAcrossTheCrashOfALeader(t *testing.T) {
	cluster, ctx := start(t, 3)
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.ConsumeTopics("orders"), kgo.MetadataMinAge(100*time.Millisecond))
	must(t, err)
	defer client.Close()
	const orders = 100
	for i := range orders {
		if i == orders/2 {
			cluster.Crash(cluster.Leader("orders", 0))
		}
		must(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: fmt.Append(nil, i)}).FirstErr())
	}
	for next := 0; next < orders; {
		for record := range client.PollFetches(ctx).RecordsAll() {
			if string(record.Value) != fmt.Sprint(next) {
				t.Fatalf("order %s comes in place of %d", record.Value, next)
			}
			next++
		}
		must(t, ctx.Err())
	}
}

func TestSaramaAcrossAMoveOfTheLeader(t *testing.T) {
	cluster, ctx := start(t, 3)
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	producer, err := sarama.NewSyncProducer(cluster.Addrs(), config)
	must(t, err)
	defer producer.Close()
	for node := range int32(3) {
		cluster.MoveLeader("orders", 0, node+1)
		_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: "orders", Value: sarama.StringEncoder(fmt.Sprint(node))})
		must(t, err)
	}
	consumer, err := sarama.NewConsumer(cluster.Addrs(), config)
	must(t, err)
	defer consumer.Close()
	partition, err := consumer.ConsumePartition("orders", 0, sarama.OffsetOldest)
	must(t, err)
	defer partition.Close()
	for want := range 3 {
		select {
		case got := <-partition.Messages():
			if string(got.Value) != fmt.Sprint(want) {
				t.Fatalf("order %s comes in place of %d", got.Value, want)
			}
		case <-ctx.Done():
			t.Fatal(ctx.Err())
		}
	}
}

func TestKafkaGoInAGroup(t *testing.T) {
	cluster, ctx := start(t, 1)
	writer := &kafka.Writer{Addr: kafka.TCP(cluster.Addrs()...), Topic: "orders", RequiredAcks: kafka.RequireAll, BatchSize: 1}
	defer writer.Close()
	must(t, writer.WriteMessages(ctx, kafka.Message{Value: []byte("two coffees")}))
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: cluster.Addrs(), Topic: "orders", GroupID: "billing", MaxWait: 100 * time.Millisecond})
	defer reader.Close()
	got, err := reader.ReadMessage(ctx)
	if err != nil || string(got.Value) != "two coffees" {
		t.Fatalf("the reader gets %q: %v", got.Value, err)
	}
}
