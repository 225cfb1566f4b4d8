package transit

import (
	"bytes"
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/bucket/tier"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/testkit/membucket"
)

const keep = 10 * time.Minute

type cluster struct {
	*testing.T
	store   *membucket.Store
	brokers []*Service
}

// withBrokers runs two services in virtual time. The second sweeps for all.
func withBrokers(t *testing.T, test func(c cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := cluster{T: t, store: membucket.New()}
		for id := range int32(2) {
			s := New(Options{
				Store: c.store, ClusterID: "c", NodeID: id, BudgetBytes: 4 << 10,
				Keep: func() time.Duration { return keep }, SweepsAll: func() bool { return id == 1 },
			})
			s.Start()
			defer s.Close()
			c.brokers = append(c.brokers, s)
			if s.Works() || !c.resumes(s) {
				t.Fatal("the bucket must work after a probe, and not before")
			}
		}
		test(c)
	})
}

func (c cluster) resumes(s *Service) bool {
	for range time.Minute / PackEvery {
		if time.Sleep(PackEvery); s.Works() {
			return true
		}
	}
	return false
}

// upload stores "aabbbcc" as broker 0, and returns pointers to the a's and the c's.
func (c cluster) upload() ([]wire.PackPointer, bool) {
	id, ok := c.brokers[0].Upload(7, func(pack []byte) error { copy(pack, "aabbbcc"); return nil })
	return []wire.PackPointer{
		{Pack: wire.PackID(id), SizeBytes: 2, CRC: Sum([]byte("aa"))},
		{Pack: wire.PackID(id), Position: 5, SizeBytes: 2, CRC: Sum([]byte("cc"))},
	}, ok
}

func (c cluster) wantFault(s *Service, cause string) {
	c.Helper()
	if fault, ok := s.Fault(); !ok || fault.Resumed || s.Works() || !strings.Contains(fault.Cause, cause) {
		c.Fatalf("the fault is %+v, want one with %q", fault, cause)
	}
}

func hang(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestAFollowerReadsItsPartsWithOneRequest(t *testing.T) {
	withBrokers(t, func(c cluster) {
		parts, _ := c.upload()
		_, before := c.brokers[1].Requests()
		got, err := c.brokers[1].Download(c.Context(), 0, parts)
		if _, gets := c.brokers[1].Requests(); err != nil || string(got.B) != "aacc" || gets != before+1 {
			c.Fatalf("got %v with %d requests: %v", got, gets-before, err)
		}
	})
}

func TestADamagedPackGivesNoBytesAndNamesItsCause(t *testing.T) {
	for cause, damage := range map[string]func([]byte) []byte{
		"is corrupt":   func(b []byte) []byte { return bytes.Replace(b, []byte("cc"), []byte("cd"), 1) },
		"is truncated": func(b []byte) []byte { return b[:6] },
		"is missing":   func([]byte) []byte { return nil },
	} {
		withBrokers(t, func(c cluster) {
			parts, _ := c.upload()
			c.store.Change(damage)
			follower := c.brokers[1]
			if got, err := follower.Download(c.Context(), 0, parts); got != nil || err == nil {
				c.Fatalf("%s: got %v", cause, got)
			}
			c.wantFault(follower, cause)
			if !c.resumes(follower) {
				c.Fatal("it does not return to the bucket")
			}
			if fault, _ := follower.Fault(); !fault.Resumed {
				c.Errorf("the fault is %+v", fault)
			}
			time.Sleep(remembered)
			if fault, ok := follower.Fault(); ok {
				c.Errorf("an old fault is still reported: %+v", fault)
			}
		})
	}
}

func TestOneSlowOrBusyRequestIsNoFailure(t *testing.T) {
	for _, first := range []func(context.Context, string) error{hang, func(context.Context, string) error { return objstore.ErrBusy }} {
		withBrokers(t, func(c cluster) {
			var met sync.Map
			c.store.Before(func(ctx context.Context, method string) error {
				if _, isRepeat := met.LoadOrStore(method, true); isRepeat {
					return nil
				}
				return first(ctx, method)
			})
			parts, ok := c.upload()
			if _, err := c.brokers[1].Download(c.Context(), 0, parts); !ok || err != nil {
				c.Errorf("uploaded: %v, downloaded: %v", ok, err)
			}
		})
	}
}

func TestAFailingStoreIsBypassedUntilEveryRequestWorks(t *testing.T) {
	withBrokers(t, func(c cluster) {
		leader := c.brokers[0]
		c.store.Before(hang)
		if _, ok := c.upload(); ok {
			c.Fatal("an upload to a store that hangs has succeeded")
		}
		c.wantFault(leader, "does not answer within 1.5s")
		for _, refused := range []string{"PUT", "GET", "DELETE"} {
			c.store.Before(func(_ context.Context, method string) error {
				if method == refused {
					return objstore.ErrRefused
				}
				return nil
			})
			if c.resumes(leader) {
				c.Fatalf("it has resumed without %s", refused)
			}
			c.wantFault(leader, "refuses")
		}
		if c.store.Before(nil); !c.resumes(leader) {
			c.Error("it does not return to the bucket")
		}
	})
}

func TestAStoreThatNeverReturnsGetsNoMoreRequestsAndHoldsUpNoShutdown(t *testing.T) {
	withBrokers(t, func(c cluster) {
		mounted := make(chan struct{})
		defer close(mounted)
		c.store.Before(func(context.Context, string) error { <-mounted; return io.ErrClosedPipe })
		c.upload()
		before, _ := c.brokers[0].Requests()
		c.resumes(c.brokers[0])
		if puts, _ := c.brokers[0].Requests(); puts != before {
			c.Errorf("%d more requests hang", puts-before)
		}
		time.Sleep(keep) // the sweeps hang too
		for _, s := range c.brokers {
			s.Close()
		}
	})
}

func TestAStreamThatEndsIsNoFailureOfTheBucket(t *testing.T) {
	withBrokers(t, func(c cluster) {
		parts, _ := c.upload()
		c.store.Before(hang)
		ctx, cancel := context.WithTimeout(c.Context(), time.Millisecond)
		defer cancel()
		if _, err := c.brokers[1].Download(ctx, 0, parts); err == nil || !c.brokers[1].Works() {
			c.Errorf("the download returns %v, and the bucket works: %v", err, c.brokers[1].Works())
		}
	})
}

func TestUploadsBeyondTheBudgetAreRefused(t *testing.T) {
	withBrokers(t, func(c cluster) {
		leader := c.brokers[0]
		c.store.Before(func(context.Context, string) error { time.Sleep(time.Millisecond); return nil })
		results := make(chan bool, 6)
		for range cap(results) {
			go func() {
				_, ok := leader.Upload(leader.MaxPackBytes(), func([]byte) error { return nil })
				results <- ok
			}()
			synctest.Wait()
		}
		uploaded := 0
		for range cap(results) {
			if <-results {
				uploaded++
			}
		}
		if _, ok := c.upload(); uploaded != 4 || !ok {
			c.Errorf("%d full packs were uploaded at once, and the next one: %v", uploaded, ok)
		}
	})
}

func TestOnlyOldPacksAreDeleted(t *testing.T) {
	withBrokers(t, func(c cluster) {
		parts, _ := c.upload()
		own := tier.TransitFolderOf("c", 0) + tier.TransitID(parts[0].Pack).String()
		orphan := tier.TransitFolderOf("c", 7) + tier.TransitID{TimeMs: time.Now().UnixMilli()}.String()
		future := tier.TransitFolderOf("c", 7) + tier.TransitID{TimeMs: time.Now().AddDate(5, 0, 0).UnixMilli()}.String()
		foreign := []string{"c/transit/0/notes.txt", "other/transit/0/" + tier.TransitID{}.String()}
		for _, key := range append([]string{orphan, future}, foreign...) {
			if err := c.store.Put(c.Context(), key, objstore.Bytes([]byte{1})); err != nil {
				c.Fatal(err)
			}
		}
		for _, step := range []struct {
			after time.Duration
			packs []string
		}{{keep - time.Minute, []string{own, orphan, future}}, {3 * time.Minute, []string{orphan}}, {4 * keep, []string{orphan}}, {2 * keep, nil}} {
			time.Sleep(step.after)
			got, want := slices.Sorted(maps.Keys(c.store.Objects())), slices.Sorted(slices.Values(slices.Concat(step.packs, foreign)))
			if !slices.Equal(got, want) {
				c.Fatalf("the bucket has %v, want %v", got, want)
			}
		}
	})
}

func TestPacksThatCannotBeDeletedAreAFault(t *testing.T) {
	withBrokers(t, func(c cluster) {
		c.upload()
		c.store.Before(func(context.Context, string) error { return objstore.ErrRefused })
		time.Sleep(keep/sweepsPerKeep + 10*time.Second)
		c.wantFault(c.brokers[0], "cannot delete old packs")
	})
}
