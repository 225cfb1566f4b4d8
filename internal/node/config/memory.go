package config

import (
	"errors"
	"strconv"
)

// One number, the memory that the node may use, gives the defaults of all its budgets. Each budget gets a fixed part
// of it, or its usual default if that is less. The parts leave room for what no budget counts: the stacks,
// garbage, the kernel's socket buffers and some page cache. docs/reference/limits.md has the table.

const (
	// minMemoryBytes is the least that the budgets are made for. An idle node takes half of it.
	minMemoryBytes = 64 << 20
	// bytesPerDecompression is the memory that allows one more batch to be decompressed at the same time.
	bytesPerDecompression = 64 << 20
	// growingSocketsFromBytes is the memory from which the kernel may enlarge receive buffers. It lets each grow to
	// several MiB, and version 2 of control groups charges that to the node.
	growingSocketsFromBytes = 1 << 30
	// minRequestBytes has room for the largest batch of the metadata log.
	minRequestBytes = 10 << 20
	// minBatchBytes has room for the default of max.message.bytes.
	minBatchBytes = 2 << 20
	// idleHeapBytes is the part of Go's soft limit that a node takes without any state.
	idleHeapBytes = 16 << 20

	fromControlGroup = "the limit of its control group"
)

var memorySize = limit{words: "at least 67108864, or -1", check: func(v string) error {
	if n, err := strconv.ParseInt(trim(v), 10, 64); err != nil || n != -1 && n < minMemoryBytes {
		return errors.New("must be at least 67108864 (64 MiB), or -1 for the limit of the control group")
	}
	return nil
}}

// Memory is the memory that a node may use, and its parts for those budgets that have no setting. Without a limit all
// fields are 0. A budget whose usual default is smaller than its part keeps that default.
type Memory struct {
	LimitBytes int64
	// Origin says where the limit comes from, for people.
	Origin string
	// controlGroup is nil unless the limit comes from there.
	controlGroup     *controlGroup
	outsideHeapBytes int64

	// HeapBytes is Go's soft limit. The cleaner's map and the cache of tiered storage lie outside the heap.
	HeapBytes int64
	// StateBytes is for all that the node must remember (package memory).
	StateBytes int64
	// RequestBytes is for all requests, unless queued.max.request.bytes is set.
	RequestBytes int64
	// DecodedRequestBytes is the most that decoding one request may take.
	DecodedRequestBytes int64
	// ResponseBytes is for unread responses, and once more for the records that are being copied to sockets.
	ResponseBytes int64
	// LoginBytes is for the requests of clients that have not logged in.
	LoginBytes int64
	// HeldBytes is for the batches that are in the journal, and not in their segments yet.
	HeldBytes int64
	// PackBytes is for the packs that are being uploaded for followers.
	PackBytes int64
	// DecompressedBatchBytes is the most that a producer's batch may hold, compressed or not. Followers take a batch
	// whole, and the cleaner needs several times as much.
	DecompressedBatchBytes int64
	// Decompressions is how many batches of producers may be decompressed at the same time.
	Decompressions int
	// ReceiveBufferBytes is the fixed size of the sockets' receive buffers, or 0 if they may grow.
	ReceiveBufferBytes int
}

// fitMemory finds the memory that the node may use, and lowers the defaults of the settings that are budgets.
func (l *loader) fitMemory() error {
	limitBytes, origin := l.memoryLimit()
	if limitBytes == 0 {
		return nil
	}
	if limitBytes < minMemoryBytes {
		l.warn("the control group allows only %d MiB of memory, and a node under load needs %d MiB", limitBytes>>20, minMemoryBytes>>20)
	}
	total := max(limitBytes, minMemoryBytes)
	// A stored batch must fit beside all other budgets whenever it is copied or cleaned, however much is free now.
	spare := max(total-minMemoryBytes, total/4)
	cleaners := Effective(ScopeBroker, l.static()).Long("log.cleaner.threads")
	l.lowerDefault("log.cleaner.dedupe.buffer.size", max(total/8, cleaners*(2<<20)))
	l.lowerDefault("remote.log.cache.bytes", total/8)
	l.lowerDefault("socket.request.max.bytes", max(total/8, minRequestBytes))
	l.lowerDefault("replica.fetch.response.max.bytes", total/64)
	l.memory = Memory{
		Origin:                 origin,
		outsideHeapBytes:       l.bytesOutsideHeap(),
		RequestBytes:           total / 8,
		DecodedRequestBytes:    total / 4,
		ResponseBytes:          total / 16,
		LoginBytes:             total / 32,
		HeldBytes:              total / 16,
		PackBytes:              total / 16,
		DecompressedBatchBytes: max(spare/16, minBatchBytes),
		Decompressions:         int(max(total/bytesPerDecompression, 2)),
	}.limitedTo(limitBytes)
	if origin == fromControlGroup {
		l.memory.controlGroup = &controlGroup{l.src.ReadFile}
	}
	if total < growingSocketsFromBytes && l.unset("socket.receive.buffer.bytes") {
		l.memory.ReceiveBufferBytes = int(total / 2048)
	}
	return nil
}

// limitedTo sets the limit, and the parts that can follow it while the node runs.
func (m Memory) limitedTo(limitBytes int64) Memory {
	total := max(limitBytes, minMemoryBytes)
	m.LimitBytes = limitBytes
	m.HeapBytes = max(total/4*3-m.outsideHeapBytes, total/2)
	m.StateBytes = (m.HeapBytes - idleHeapBytes) / 4 * 3
	return m
}

// Reread returns m with HeapBytes and StateBytes for the limit that the control group has now. It returns m itself if
// the limit is a setting, or cannot be read.
func (m Memory) Reread() Memory {
	if m.controlGroup == nil {
		return m
	}
	limitBytes, ok := m.controlGroup.limit()
	if !ok {
		return m
	}
	return m.limitedTo(limitBytes)
}

// memoryLimit returns 0 if the node has no limit. Who turns Go's soft limit off does not want the control group's.
func (l *loader) memoryLimit() (limitBytes int64, origin string) {
	if set := Effective(ScopeBroker, l.static()).Long("node.memory.bytes"); set > 0 {
		return set, "node.memory.bytes"
	}
	if l.getenv("GOMEMLIMIT") == "off" {
		return 0, ""
	}
	return l.controlGroupLimit(), fromControlGroup
}

// lowerDefault gives a value to a setting that has none, unless its default is smaller.
func (l *loader) lowerDefault(key string, value int64) {
	if value < Effective(ScopeBroker).Long(key) {
		l.orElse(key, strconv.FormatInt(value, 10))
	}
}

func (l *loader) bytesOutsideHeap() int64 {
	if !l.hasRole("broker") {
		return 0
	}
	const most = 1 << 60 // so that the sum cannot overflow
	r := Effective(ScopeBroker, l.static())
	sum := min(max(r.Long("log.cleaner.dedupe.buffer.size"), 0), most)
	if r.String("remote.log.storage.url") != "" {
		sum += min(r.Long("remote.log.cache.bytes"), most)
	}
	return sum
}
