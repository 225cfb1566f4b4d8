// Command ledger produces and consumes with a library for Go, until it is killed:
//
//	ledger franz-go|sarama|kafka-go BOOTSTRAP TOPIC
//
// The other programs in this folder do the same in their languages. Each writes the numbers from 0 on, in rounds of
// one for each partition, and reads them in a group that has the topic's name. It prints "acked NUMBER" when its
// library confirms a record, and "read PARTITION OFFSET NUMBER" when it gets one. test/cluster does the counting.
//
// A program has the settings that docs/reference/compatibility.md gives for its library. Beside those, it only shortens
// waits, and chooses its partitions and where to begin.
package main

import (
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"
)

const (
	partitions = 6
	pause      = 200 * time.Millisecond // between two rounds, and before another attempt
	// session is how long a group waits for a member that has come back under a new id.
	session = 6 * time.Second
)

func main() {
	libraries := map[string]func(brokers []string, topic string){"franz-go": runFranzGo, "sarama": runSarama, "kafka-go": runKafkaGo}
	libraries[os.Args[1]](strings.Split(os.Args[2], ","), os.Args[3])
}

// eachRound calls send with one value for each partition, for ever.
func eachRound(send func(values [][]byte)) {
	for first := 0; ; first += partitions {
		var values [][]byte
		for p := range partitions {
			values = append(values, []byte(strconv.Itoa(first+p)))
		}
		send(values)
		time.Sleep(pause)
	}
}

// repeating returns a sender for a library that gives up soon. It sends a round again until all of it is confirmed.
func repeating(send func(values [][]byte) error) func(values [][]byte) {
	return func(values [][]byte) {
		for err := send(values); err != nil; err = send(values) {
			backOff(err)
		}
		for _, value := range values {
			printAcked(value)
		}
	}
}

func backOff(err error) {
	log.Print(err)
	time.Sleep(pause)
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func printAcked(value []byte) { fmt.Printf("acked %s\n", value) }

func printRead(partition int32, offset int64, value []byte) {
	fmt.Printf("read %d %d %s\n", partition, offset, value)
}
