package server

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// "tidemark cluster init" formats the nodes on loopback before anybody can add a setting to their files.
func TestOnlyABucketAtTheFirstStartSetsTheLevelOfACluster(t *testing.T) {
	for ranWithout, want := range map[bool]int16{false: formats.LevelOf(formats.Tiering), true: 0} {
		c := newCluster(t, "broker,controller")
		c.set = []string{c.staticVoters(0)}
		c.format(config.Format{}, 0)
		if ranWithout {
			c.start(0)
			c.stop(0)
		}
		c.set = append(c.set, "remote.log.storage.url=file://"+t.TempDir())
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
		if got != want {
			t.Errorf("the level is %d, want %d; the cluster has run without the bucket: %v", got, want, ranWithout)
		}
		c.stop(0)
	}
}
