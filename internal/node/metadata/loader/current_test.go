package loader

import (
	"testing"
	"time"
)

func TestMetadataIsCurrentWhileImagesKeepComing(t *testing.T) {
	var p pulse
	for _, step := range []struct {
		atMs          int64
		image, steady bool
	}{
		{0, false, false}, {0, true, false}, {500, true, true}, {1900, false, true},
		{2100, false, false},                     // cut off
		{9000, true, false}, {9001, true, false}, // what waited in the socket
		{9500, true, true},
	} {
		now := time.UnixMilli(step.atMs)
		if step.image {
			p.beat(now)
		}
		if p.steady(now) != step.steady {
			t.Errorf("%+v: got the opposite", step)
		}
	}
}
