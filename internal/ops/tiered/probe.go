package tiered

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
)

const (
	probeBytes = 64 << 10
	// probeListings is how many writes a listing must show at once.
	probeListings = 5
	// cleanUpTimeout bounds the removal of what a failed or interrupted probe has written.
	cleanUpTimeout = 30 * time.Second
)

// Step is one thing that a store must be able to do.
type Step struct {
	Name string `json:"name"`
	// Error is "" if it could.
	Error string `json:"error,omitempty"`
	// Cause is the error of which Error is the text.
	Cause error `json:"-"`
}

// Probed is the result of Probe.
type Probed struct {
	// Steps ends with the first that has failed.
	Steps []Step `json:"steps"`
	// Left is the folder in which objects may have stayed, or "".
	Left string `json:"left_behind,omitempty"`
	// Versioned is set if the store has given the probe's objects version IDs.
	Versioned bool `json:"versioned,omitempty"`
	// NotProved has what a pass does not mean.
	NotProved []string `json:"not_proved"`
}

// Failure returns the step that has failed.
func (p Probed) Failure() (Step, bool) {
	last := p.Steps[len(p.Steps)-1]
	return last, last.Error != ""
}

// JudgeProbe fails if a step has.
func JudgeProbe(p Probed) coverage.Verdict {
	return coverage.Judge(coverage.Of(p), func(p Probed) bool {
		_, failed := p.Failure()
		return failed
	})
}

// Probe tries all that brokers and a restore ask of a store, in a folder of its own. It repeats no request, because a
// listing that shows a write only at the second try is a fault.
func (b *Bucket) Probe(ctx context.Context) Probed {
	p := &probe{Bucket: b, folder: "check-" + rand.Text() + "/", data: make([]byte, probeBytes)}
	_, _ = rand.Read(p.data) // it never fails
	result := Probed{NotProved: []string{
		"that the brokers reach this store, and have keys with the same rights",
		"that listings show every write at once under load too",
	}}
	steps := []struct {
		name string
		run  func(context.Context) error
	}{
		{"write", p.writeAndRead}, {"ranged read", p.readRange}, {"listing after write", p.listWrites},
		{"copy", p.copyObject}, {"delete", p.remove},
	}
	for _, s := range steps {
		if err := s.run(ctx); err != nil {
			result.Steps = append(result.Steps, Step{Name: s.name, Error: err.Error(), Cause: err})
			result.Left = p.cleanUp(ctx)
			break
		}
		result.Steps = append(result.Steps, Step{Name: s.name})
	}
	result.Versioned = objstore.KeepsVersions(b.store)
	return result
}

type probe struct {
	*Bucket
	folder string
	data   []byte
	sent   []string // the keys that may exist
	stored bool     // one of them does
}

func (p *probe) put(ctx context.Context, name string, data []byte) error {
	p.sent = append(p.sent, p.folder+name)
	err := p.store.Put(ctx, p.folder+name, objstore.Bytes(data))
	p.stored = p.stored || err == nil
	return err
}

// expect returns an error unless an object has some content.
func (b *Bucket) expect(ctx context.Context, key string, want []byte) error {
	got, err := objstore.ReadAll(ctx, b.store, key, int64(len(want)))
	if isDamage(err) || err == nil && !bytes.Equal(got, want) {
		return fmt.Errorf("the store does not return %s as it was just written", key)
	}
	return err
}

func (p *probe) writeAndRead(ctx context.Context) error {
	if err := p.put(ctx, "object", p.data); err != nil {
		return err
	}
	return p.expect(ctx, p.folder+"object", p.data)
}

func (p *probe) readRange(ctx context.Context) error {
	const position, size = 1000, 3000
	body, err := p.store.Get(ctx, p.folder+"object", position, size)
	if err != nil {
		return err
	}
	defer body.Close()
	got, err := io.ReadAll(io.LimitReader(body, size+1))
	if err == nil && !bytes.Equal(got, p.data[position:position+size]) {
		return errors.New("the store returns other bytes than those that were asked for")
	}
	return err
}

// listWrites begins with an empty object, as the claim of a leader is.
func (p *probe) listWrites(ctx context.Context) error {
	for size := range probeListings {
		name := strconv.Itoa(size)
		if err := p.put(ctx, name, p.data[:size]); err != nil {
			return err
		}
		entries, err := p.store.List(ctx, p.folder)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(entries, func(e objstore.Entry) bool { return e.Name == name && e.SizeBytes == int64(size) }) {
			return errors.New("a listing lacks an object that was written before it, so two leaders could overwrite each other's work")
		}
	}
	return nil
}

func (p *probe) copyObject(ctx context.Context) error {
	p.sent = append(p.sent, p.folder+"copy")
	if err := p.store.Copy(ctx, p.folder+"object", p.folder+"copy"); err != nil {
		return err
	}
	return p.expect(ctx, p.folder+"copy", p.data)
}

func (p *probe) remove(ctx context.Context) error {
	if err := p.deleteAll(ctx); err != nil {
		return err
	}
	switch _, err := objstore.ReadAll(ctx, p.store, p.folder+"object", probeBytes); {
	case err == nil:
		return errors.New("an object can still be read after its deletion")
	case !errors.Is(err, objstore.ErrNotFound):
		return fmt.Errorf("the store does not say that a deleted object is missing: %w", err)
	}
	left, err := p.store.List(ctx, p.folder)
	if err == nil && len(left) > 0 {
		return errors.New("an object is still listed after its deletion")
	}
	return err
}

func (p *probe) deleteAll(ctx context.Context) error {
	for _, key := range slices.Concat(p.sent, []string{p.folder}) {
		if err := p.store.Delete(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

// cleanUp returns the folder if something that was stored may still be there.
func (p *probe) cleanUp(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTimeout)
	defer cancel()
	if err := p.remove(ctx); err != nil && p.stored {
		return p.folder
	}
	return ""
}
