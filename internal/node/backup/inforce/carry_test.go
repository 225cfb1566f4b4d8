package inforce

import (
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
)

func fileWith(setting string) config.Layer {
	name, value, _ := strings.Cut(setting, "=")
	return config.Layer{Source: config.SourceStatic, Values: map[string]string{name: value}}
}

func TestARestoredClusterHasTheValuesOfTheOldFilesOrNamesThem(t *testing.T) {
	for _, c := range []struct {
		oldFiles, newFile string
		want              Difference
	}{
		{"log.retention.ms=-1", "", Difference{"log.retention.ms", "-1", "604800000", true}},
		{"log.retention.hours=1", "", Difference{"log.retention.ms", "3600000", "604800000", true}},
		{"log.retention.ms=5 log.retention.hours=-1 log.retention.ms=7", "log.retention.ms=9", Difference{"log.retention.ms", "-1", "9", true}},
		{"log.retention.ms=-1", "log.retention.hours=-1", Difference{"log.retention.ms", "-1", "-1", true}},
		{"log.retention.ms=5", "log.retention.hours=-1", Difference{"log.retention.ms", "5", "-1", false}},
		{"", "log.retention.bytes=9", Difference{"log.retention.bytes", "-1", "9", true}},
		{"", "log.cleanup.policy=compact", Difference{"log.cleanup.policy", "delete", "compact", true}},
		{"message.max.bytes=9", "", Difference{"message.max.bytes", "9", "1048588", true}},
		{"backup.enable=true", "backup.enable=false", Difference{"backup.enable", "true", "false", false}},
		{"offsets.retention.minutes=99999", "", Difference{"offsets.retention.minutes", "99999", "10080", true}},
		{"transaction.max.timeout.ms=9", "", Difference{"transaction.max.timeout.ms", "9", "900000", false}},
	} {
		old := Values{}
		for setting := range strings.SplitSeq(c.oldFiles, " ") {
			old.Merge(Of([]config.Layer{fileWith(setting)}))
		}
		node := config.Node{NodeID: 1, Static: fileWith(c.newFile)}
		got := Compare(old, image.Empty(), node)
		if len(got) != 1 || got[0] != c.want {
			t.Errorf("from %q to %q: %+v", c.oldFiles, c.newFile, got)
		}
		im, err := Apply(image.Empty(), got)
		if err != nil {
			t.Fatal(err)
		}
		if now := Of(im.Configs.BrokerLayers(node))[c.want.Name]; (now == c.want.Was) != c.want.Stored {
			t.Errorf("from %q to %q: %s is in force", c.oldFiles, c.newFile, now)
		}
	}
}
