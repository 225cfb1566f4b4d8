package machine

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
)

const (
	bucketLatency = 30 * time.Millisecond
	// longestDelay is how late a troubled bucket may apply a request whose sender has given up.
	longestDelay = 2 * time.Second
)

// Bucket is an object store in memory.
type Bucket struct {
	// Troubles counts the faults under which requests and answers are lost, and requests take effect late.
	Troubles int

	lab     *Lab
	objects map[string]object
	server  *Host
	// isDirect is set in the result of Direct.
	isDirect bool
}

type object struct {
	data     []byte
	modified time.Time
}

// NewBucket returns an empty bucket that runs on a host.
func (h *Host) NewBucket() *Bucket {
	return &Bucket{lab: h.lab, objects: map[string]object{}, server: h}
}

// request applies effect at most once.
func (b *Bucket) request(ctx context.Context, effect func() error) error {
	if b.isDirect {
		return effect()
	}
	b.lab.Current().stopIfDead()
	if err := b.lab.Current().Host.delayRequest(ctx); err != nil {
		return err
	}
	time.Sleep(time.Millisecond + b.lab.UpTo(bucketLatency))
	isTroubled := b.Troubles > 0
	switch {
	case ctx.Err() != nil, isTroubled && b.lab.Chance(40):
		return objstore.ErrNoAnswer
	case isTroubled && b.lab.Chance(20):
		b.server.Start(func() {
			time.Sleep(b.lab.UpTo(longestDelay))
			_ = effect() // nobody waits for the answer
		})
		return objstore.ErrNoAnswer
	}
	err := effect()
	time.Sleep(b.lab.UpTo(bucketLatency))
	if isTroubled && b.lab.Chance(80) {
		return objstore.ErrNoAnswer
	}
	return err
}

// now is the clock of the store, which has no skew.
func (b *Bucket) now() time.Time { return time.Now().Add(-b.lab.Current().Host.skew) }

// Put implements objstore.Store.
func (b *Bucket) Put(ctx context.Context, key string, content objstore.Content) error {
	data, err := io.ReadAll(content.Reader)
	if err != nil {
		return err
	}
	if objstore.Bytes(data).MD5 != content.Sum() {
		return errors.New("the content has changed while it was sent")
	}
	sender := b.lab.Current()
	if sender.Host.OnPut != nil && !sender.IsDead() {
		sender.Host.OnPut(key, data)
	}
	return b.request(ctx, func() error {
		if stored, ok := sender.Host.storedBy(key, data); ok {
			b.objects[key] = object{stored, b.now()}
		}
		return nil
	})
}

// Get implements objstore.Store.
func (b *Bucket) Get(ctx context.Context, key string, position, sizeBytes int64) (io.ReadCloser, error) {
	var data []byte
	err := b.request(ctx, func() error {
		found, ok := b.objects[key]
		if !ok {
			return objstore.ErrNotFound
		}
		data = found.data[min(position, int64(len(found.data))):]
		return nil
	})
	if err != nil {
		return nil, err
	}
	if sizeBytes != objstore.ToEnd {
		data = data[:min(sizeBytes, int64(len(data)))]
	}
	return io.NopCloser(bytes.NewReader(data)), nil
}

// Copy implements objstore.Store.
func (b *Bucket) Copy(ctx context.Context, from, to string) error {
	return b.request(ctx, func() error {
		found, ok := b.objects[from]
		if !ok {
			return objstore.ErrNotFound
		}
		b.objects[to] = object{found.data, b.now()}
		return nil
	})
}

// List implements objstore.Store.
func (b *Bucket) List(ctx context.Context, folder string) ([]objstore.Entry, error) {
	found := map[string]objstore.Entry{}
	err := b.request(ctx, func() error {
		for key, o := range b.objects {
			name, isWithin := strings.CutPrefix(key, folder)
			if subfolder, _, isDeeper := strings.Cut(name, "/"); isWithin && isDeeper {
				found[subfolder+"/"] = objstore.Entry{Name: subfolder + "/"}
			} else if isWithin {
				found[name] = objstore.Entry{Name: name, SizeBytes: int64(len(o.data)), Modified: o.modified}
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return slices.SortedFunc(maps.Values(found), func(a, b objstore.Entry) int { return strings.Compare(a.Name, b.Name) }), nil
}

// Delete implements objstore.Store.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	return b.request(ctx, func() error {
		delete(b.objects, key)
		return nil
	})
}
