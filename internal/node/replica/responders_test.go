package replica

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// A timer ends this fetch, so nothing but the manager orders its answer before Close. The race detector checks that.
func TestCloseWaitsForAnAnswerThatIsBeingBuilt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, vfs.NewMem()).start()
		r.topic("t", topicID(1), 1, 0)
		var answered atomic.Bool
		r.m.Fetch(consumerFetch(1, fetchPart(tpID("t", topicID(1), 0), 0)), func([]FetchResult) {
			time.Sleep(time.Second)
			answered.Store(true)
		})
		time.Sleep(10 * time.Millisecond)
		r.stop(true)
		if !answered.Load() {
			t.Error("the logs were closed while a fetch was reading them")
		}
	})
}
