package server

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// "tidemark cluster init" formats the nodes on loopback before anybody can add a setting to their files.
func TestOnlyABucketOrASourceAtTheFirstStartSetsTheLevelOfACluster(t *testing.T) {
	for _, start := range []struct {
		setting    string
		ranWithout bool
		want       int16
	}{
		{"remote.log.storage.url=file://", false, formats.LevelOf(formats.Tiering)},
		{"remote.log.storage.url=file://", true, 0},
		{"mirror.sources.dir=", false, formats.LevelOf(formats.Mirrors)},
	} {
		c := newCluster(t, "broker,controller")
		c.set = []string{c.staticVoters(0)}
		c.format(config.Format{}, 0)
		if start.ranWithout {
			c.start(0)
			c.stop(0)
		}
		c.set = append(c.set, start.setting+t.TempDir())
		c.start(0)
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName = "test"
		req.ClientSoftwareVersion = "1"
		resp, err := req.RequestWith(t.Context(), testkit.ClientOf(t, c.clientAddr(0)))
		if err != nil {
			t.Fatal(err)
		}
		var got int16
		for _, feature := range resp.FinalizedFeatures {
			if feature.Name == formats.Feature {
				got = feature.MaxVersionLevel
			}
		}
		if got != start.want {
			t.Errorf("%+v: the level is %d", start, got)
		}
		c.stop(0)
	}
}
