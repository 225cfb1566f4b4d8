package traffic

const (
	// An idempotent producer has at most five batches of a partition in flight.
	batchesInFlight = 5
	// bucketAckSeconds is a typical time for an acknowledgement through the bucket.
	bucketAckSeconds = 0.35
	// defaultBatchBytes is batch.size in Java.
	defaultBatchBytes = 16 << 10
)

// Writes is what producers send to one partition, per second.
type Writes struct{ Bytes, Batches float64 }

// BatchBytes is the mean size of a batch.
func (w Writes) BatchBytes() float64 {
	if w.Batches == 0 {
		return 0
	}
	return w.Bytes / w.Batches
}

// BucketLimit estimates the bytes per second that one producer could send through the bucket. Batches below the default
// size would fill up while they wait.
func (w Writes) BucketLimit() float64 {
	return batchesInFlight * max(w.BatchBytes(), defaultBatchBytes) / bucketAckSeconds
}

// Throttled counts the partitions of Meter.Topic whose writes exceed their BucketLimit, and returns the worst.
func Throttled(brokers []Broker) (count int, worst int32, writes Writes) {
	sums := map[int32]Writes{}
	for _, b := range brokers {
		for partition, w := range b.Partitions {
			sums[partition] = Writes{sums[partition].Bytes + w.Bytes, sums[partition].Batches + w.Batches}
		}
	}
	highest := 0.0
	for partition, w := range sums {
		excess := w.Bytes / w.BucketLimit()
		if excess <= 1 {
			continue
		}
		count++
		if excess > highest || excess == highest && partition < worst {
			highest, worst, writes = excess, partition, w
		}
	}
	return count, worst, writes
}
