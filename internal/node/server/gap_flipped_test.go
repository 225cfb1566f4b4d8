package server

import (
	"errors"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
)

// spoil changes one byte of a segment.
func (s withBucket) spoil(broker int, topic string, base, position int64) {
	s.t.Helper()
	f, err := s.disks[broker].OpenReadWrite("/data/"+topic+"-0/"+segment.FileName(base, segment.LogSuffix), false)
	s.must(err)
	_, err = f.WriteAt([]byte{'y'}, position)
	s.must(errors.Join(err, f.Close()))
}

// fillTwoReplicas returns a log that the brokers 0 and 1 have. Each segment has two batches of about 1,000 bytes.
func (s withBucket) fillTwoReplicas(topic string, settings map[string]string) replicaLog {
	s.t.Helper()
	s.create(topic, []int32{0, 1}, settings)
	s.fill(topic, 12)
	s.awaitISR(topic, 2)
	whole := s.logOf(0, topic)
	s.awaitSameLog(1, topic, whole)
	return whole
}

func TestNewFollowerMakesTheOthersMendTheirFlippedBits(t *testing.T) {
	t.Parallel()
	s := startWithBucket(t, "gaps", 3, "log.scrub.interval.ms=0")
	whole := s.fillTwoReplicas("t", smallSegments)
	s.spoil(0, "t", 40, 500)
	s.spoil(1, "t", 40, 1500)
	s.spoil(0, "t", 80, 16) // the magic byte
	s.moveTo("t", 0, 1, 2)
	for broker := range 3 {
		s.awaitSameLog(broker, "t", whole)
	}
}

func TestScrubMendsAllReplicasAtOnce(t *testing.T) {
	t.Parallel()
	s := startWithBucket(t, "gaps", 2, "log.scrub.interval.ms=1")
	whole := map[string]replicaLog{"plain": s.fillTwoReplicas("plain", smallSegments), "keyed": s.fillTwoReplicas("keyed", notCleanedYet)}
	for topic := range whole {
		s.spoil(0, topic, 40, 1500)
		s.spoil(1, topic, 40, 500)
	}
	for topic, want := range whole {
		for broker := range 2 {
			s.nodes[broker].logs.find(t, `(lacks no records any more).* partition=`+topic)
			s.awaitSameLog(broker, topic, want)
		}
	}
}
