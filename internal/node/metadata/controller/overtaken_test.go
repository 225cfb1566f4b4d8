package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// The controller has changed since the last registration, so only the request can show which process is the later one.
func TestOnlyAProcessThatKnowsOfTheLastRegistrationReplacesIt(t *testing.T) {
	const older, same = -1, 0 // relative to the broker epoch of the last registration
	for _, tc := range []struct {
		name                         string
		metadata, recorded, previous int64
		want                         kerrors.Code
	}{
		{"a dead predecessor", older, older, older, kerrors.DuplicateBrokerRegistration},
		{"a start after a crash", older, same, older, kerrors.None},
		{"a start after a clean stop of an older release", older, older, same, kerrors.None},
		{"an old copy that has read the metadata", same, older, older, kerrors.None},
	} {
		w := newWorld(testOptions(9), true)
		w.mustRegister(t, 1, "last")
		epoch := w.epoch(1)
		w.restart(w.opts)
		got := w.mustRegister(t, 1, "other", func(r *kmsg.BrokerRegistrationRequest) {
			MetadataOffsetTag.Set(&r.UnknownTags, epoch+tc.metadata)
			RecordedEpochTag.Set(&r.UnknownTags, epoch+tc.recorded)
			r.PreviousBrokerEpoch = epoch + tc.previous
		})
		if got != tc.want {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}
