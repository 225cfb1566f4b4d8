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

func (w Writes) plus(o Writes) Writes { return Writes{w.Bytes + o.Bytes, w.Batches + o.Batches} }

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
			sums[partition] = sums[partition].plus(w)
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

// MayBeThrottledLater returns what Meter.Topic has got so far, if it was idle during the sample and its batches were too
// small for a pack. Its producers may write in bursts.
func MayBeThrottledLater(brokers []Broker) (written Writes, ok bool) {
	var now Writes
	for _, b := range brokers {
		written = written.plus(b.Written)
		for _, w := range b.Partitions {
			now = now.plus(w)
		}
	}
	return written, now.Bytes == 0 && written.Bytes >= minPackBytes && written.BatchBytes() < minPackBytes
}
