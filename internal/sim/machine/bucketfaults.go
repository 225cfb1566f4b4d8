package machine

import (
	"context"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
)

// BucketFault affects the requests that some hosts send to the bucket.
type BucketFault struct {
	// Delay is the most that it adds to a request. It adds at least half as much.
	Delay time.Duration
	// Hangs holds each request until the fault ends. With IgnoresCancel, not even the sender can end it, as on an NFS mount.
	Hangs, IgnoresCancel bool
	// Err, unless it is nil, is the answer to each request.
	Err error
	// Alter, unless it is nil, returns what a successful Put stores. For nil, it stores nothing.
	Alter func(key string, data []byte) []byte

	ended chan struct{}
}

// Begin applies the fault to some hosts, and returns what ends it.
func (f *BucketFault) Begin(hosts ...*Host) (end func()) {
	f.ended = make(chan struct{})
	for _, h := range hosts {
		h.bucketFaults = append(h.bucketFaults, f)
	}
	return func() {
		close(f.ended)
		for _, h := range hosts { // a request may be iterating over the old slice
			h.bucketFaults = slices.DeleteFunc(slices.Clone(h.bucketFaults), func(other *BucketFault) bool { return other == f })
		}
	}
}

// delayRequest returns nil if a request of the host gets past its faults.
func (h *Host) delayRequest(ctx context.Context) error {
	for _, f := range h.bucketFaults {
		var passed <-chan time.Time
		if !f.Hangs {
			passed = time.After(f.Delay/2 + h.lab.UpTo(f.Delay/2))
		}
		canceled := ctx.Done()
		if f.IgnoresCancel {
			canceled = nil
		}
		select {
		case <-canceled:
			return objstore.ErrNoAnswer
		case <-f.ended:
		case <-passed:
		}
		if f.Err != nil {
			return f.Err
		}
	}
	return nil
}

// storedBy returns what the bucket keeps of an upload of the host, or false if it loses that.
func (h *Host) storedBy(key string, data []byte) ([]byte, bool) {
	for _, f := range h.bucketFaults {
		if f.Alter == nil {
			continue
		}
		if data = f.Alter(key, data); data == nil {
			return nil, false
		}
	}
	return data, true
}
