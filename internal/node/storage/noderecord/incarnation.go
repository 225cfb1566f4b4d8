package noderecord

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// A disk is an old copy if the broker has registered since the epoch in its record. But there are two innocent ways
// for the controller to know a later registration than the record does, and the incarnation id shows both:
//
//   - The process was killed after the controller had stored its registration, and before it had recorded the answer.
//     So an incarnation id begins with the first bytes of Node.Registering, which were recorded beforehand. The next
//     start on the same disk has those bytes too, and a copy from before draws others.
//   - The process was Apache Kafka or an older release, or could not write the record. So only a process whose record
//     has Node.Registering ends its id with a seal, which is the checksum of the bytes before it.
const (
	registeringBytes = 6
	sealedBytes      = 12
)

// Incarnation returns the incarnation id of a start. random is new for each start. recorded says whether every copy of
// the record has registering durably.
func Incarnation(registering, random types.UUID, recorded bool) types.UUID {
	id := random
	copy(id[:registeringBytes], registering[:])
	seal := sealOf(id)
	if !recorded {
		seal = ^seal
	}
	binary.BigEndian.PutUint32(id[sealedBytes:], seal)
	return id
}

func sealOf(id types.UUID) uint32 { return crc32.Checksum(id[:sealedBytes], castagnoli) }

// Registration is a process of a broker, and a broker epoch.
type Registration struct {
	Incarnation types.UUID
	BrokerEpoch int64
}

// IsOldCopy reports whether a broker starts on a disk that has missed a whole run of that broker. starting has the epoch
// in the broker's record, and last is the registration that the controller has.
func IsOldCopy(starting, last Registration) bool {
	if starting.BrokerEpoch == NoBrokerEpoch || starting.BrokerEpoch >= last.BrokerEpoch {
		return false
	}
	keptRecord := binary.BigEndian.Uint32(last.Incarnation[sealedBytes:]) == sealOf(last.Incarnation)
	sameDisk := [registeringBytes]byte(starting.Incarnation[:]) == [registeringBytes]byte(last.Incarnation[:])
	return keptRecord && !sameDisk
}
