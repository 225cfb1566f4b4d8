package lifecycle

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/peer/peertest"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

func TestPace(t *testing.T) {
	for _, tc := range []struct {
		name, set string
		alone     bool
		everyMs   int64
		promised  int64
	}{
		{name: "by default", everyMs: 250, promised: 250},
		{name: "alone", alone: true, everyMs: 2000},
		{name: "the interval is set", set: "broker.heartbeat.interval.ms", everyMs: 2000, promised: 2000},
		{name: "the session is set", set: "broker.session.timeout.ms", everyMs: 2000},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, m := peertest.New(t), newMetadata()
			b, c := newTestBroker(f, m, &brain{epoch: 5})
			defer c.Close()
			b.opts.Static.Values, b.opts.Alone = map[string]string{tc.set: "2000"}, func() bool { return tc.alone }
			c.SetAddress("a:1")
			m.set(5)
			b.ReadyToUnfence()
			b.Start()
			defer b.Close()
			synctest.Wait()
			before := len(heartbeats(f))
			time.Sleep(10 * time.Second)
			synctest.Wait()
			sent := heartbeats(f)[before:]
			if got := apis.HeartbeatInterval.Or(&sent[0].UnknownTags, 0); got != tc.promised || int64(len(sent)) != 10_000/tc.everyMs {
				t.Errorf("%s: %d heartbeats in ten seconds, which promise %d ms", tc.name, len(sent), got)
			}
		})
	}
}

// The controller fences a broker that is silent for two seconds after a promise.
func TestRefusedHeartbeatIsRepeatedSoon(t *testing.T) {
	for _, set := range []string{"", "broker.heartbeat.interval.ms", "broker.session.timeout.ms"} {
		synctest.Test(t, func(t *testing.T) {
			f, m := peertest.New(t), newMetadata()
			b, c := newTestBroker(f, m, &brain{epoch: 5})
			defer c.Close()
			var logged strings.Builder
			b.log = slog.New(slog.NewTextHandler(&logged, nil))
			b.opts.Static.Values, b.opts.Alone = map[string]string{set: "2000"}, func() bool { return false }
			c.SetAddress("a:1")
			b.Start()
			synctest.Wait()
			f.SetAnswer(func(kmsg.Request) kmsg.Response {
				return &kmsg.BrokerHeartbeatResponse{ErrorCode: int16(kerrors.RequestTimedOut)}
			})
			b.ControllerMoved()
			synctest.Wait()
			before := len(heartbeats(f))
			time.Sleep(time.Second)
			synctest.Wait()
			b.Close()
			if got, warnings := len(heartbeats(f))-before, strings.Count(logged.String(), "refused"); got != 4 || warnings != 1 {
				t.Errorf("with %q set: %d heartbeats and %d warnings in the second after a refusal", set, got, warnings)
			}
		})
	}
}

func TestBrokerReportsThatItWokeLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, m := peertest.New(t), newMetadata()
		b, c := newTestBroker(f, m, &brain{epoch: 5})
		defer c.Close()
		b.opts.Alone = func() bool { return false }
		c.SetAddress("a:1")
		b.Start()
		defer b.Close()
		synctest.Wait()
		b.punctuality.start = b.punctuality.start.Add(-time.Second) // its clock jumps, as after a pause
		b.ControllerMoved()
		synctest.Wait()
		sent := heartbeats(f)
		if got := apis.HeartbeatLateness.Or(&sent[len(sent)-1].UnknownTags, 0); got != 1000-quickIntervalMs {
			t.Errorf("it reports %d ms", got)
		}
	})
}
