package balance

import (
	"cmp"
	"math"
	"slices"
)

// Limits of a wave.
const (
	maxWaveMoves = 1000
	// maxWaveCopies bounds the new replicas that one broker sends, and those that it receives.
	maxWaveCopies = 50
)

// A wave has what a broker copies in waveSeconds, or unlimitedWaveBytes if it has no rate. That is
// what goes on unwatched if the process that has begun it dies.
const (
	waveSeconds        = 60
	unlimitedWaveBytes = 8 << 30
)

// WaveBytes returns the most that a broker sends or receives in a wave. A rate of 0 means no limit.
func WaveBytes(bytesPerSecond int64) int64 {
	return cmp.Or(min(bytesPerSecond, math.MaxInt64/waveSeconds)*waveSeconds, unlimitedWaveBytes)
}

// traffic is what a broker sends or receives.
type traffic struct {
	copies int
	bytes  int64
}

func (t traffic) plus(copies int, eachBytes int64) traffic {
	return traffic{t.copies + copies, t.bytes + int64(copies)*eachBytes}
}

// allows reports whether more fits into a wave. A first copy always does, however large it is.
func (t traffic) allows(copies int, eachBytes, maxBytes int64) bool {
	next := t.plus(copies, eachBytes)
	return t.copies == 0 || copies == 0 || next.copies <= maxWaveCopies && next.bytes <= maxBytes
}

// Wave returns the moves that are made next, side by side. In it no broker sends or receives more
// than maxBytes, or gets more than it has room for now. A move that needs the room which another
// frees waits for a later wave. So the result is empty if none of the moves has room.
func Wave(moves []Move, brokers []Broker, maxBytes int64) []Move {
	room := map[int32]int64{}
	for _, b := range brokers {
		if b.CapacityBytes > 0 {
			room[b.ID] = b.RoomBytes
		}
	}
	var wave []Move
	sent, received := map[int32]traffic{}, map[int32]traffic{}
	for _, m := range moves {
		adding := m.Adding()
		if !sent[m.Source].allows(len(adding), m.SizeBytes, maxBytes) || slices.ContainsFunc(adding, func(id int32) bool {
			left, limited := room[id]
			return !received[id].allows(1, m.SizeBytes, maxBytes) || limited && left <= received[id].bytes+m.SizeBytes
		}) {
			continue
		}
		sent[m.Source] = sent[m.Source].plus(len(adding), m.SizeBytes)
		for _, id := range adding {
			received[id] = received[id].plus(1, m.SizeBytes)
		}
		if wave = append(wave, m); len(wave) == maxWaveMoves {
			break
		}
	}
	return wave
}

// Cost returns the bytes that moves copy, and the most of them that one broker sends or receives.
// That broker decides how long they take.
func Cost(moves []Move) (totalBytes, busiestBytes int64) {
	sent, received := map[int32]int64{}, map[int32]int64{}
	for i := range moves {
		m := &moves[i]
		for _, id := range m.Adding() {
			totalBytes += m.SizeBytes
			sent[m.Source] += m.SizeBytes
			received[id] += m.SizeBytes
			busiestBytes = max(busiestBytes, sent[m.Source], received[id])
		}
	}
	return totalBytes, busiestBytes
}
