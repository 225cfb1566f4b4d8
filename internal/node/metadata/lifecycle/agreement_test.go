package lifecycle

import (
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/majority"
)

func TestTheReadingOfTheCallerIsJudgedAndNotThePresentClock(t *testing.T) {
	cfg := &config.ServerConfig{Sections: config.Defaults(), TopicDefaults: config.DefaultTopicConfig()}
	a := NewAgreement(cfg, slog.New(slog.DiscardHandler))
	rightMs := time.Now().UnixMilli()
	resp := kmsg.NewPtrBrokerHeartbeatResponse()
	majority.Verdict{ClockMs: &rightMs, Defaults: majority.DefaultsOf(cfg), IsComplete: true}.AddTo(resp)
	a.hear(resp)

	for _, ahead := range []time.Duration{0, 2 * time.Hour} {
		readMs := rightMs + ahead.Milliseconds()
		if got := a.MayDelete(readMs, &cfg.TopicDefaults, nil); got != (ahead == 0) {
			t.Errorf("with a reading that is %v ahead, it may delete: %t", ahead, got)
		}
		if got := a.MayExpireBy(majority.OffsetsRetention)(readMs); got != (ahead == 0) {
			t.Errorf("with a reading that is %v ahead, offsets may expire: %t", ahead, got)
		}
	}
}
