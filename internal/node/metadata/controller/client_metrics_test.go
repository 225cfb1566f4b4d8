package controller

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

func TestKIP714_OnlyAValueThatDoesNotParseIsAnInvalidConfig(t *testing.T) {
	w := newWorld(testOptions(1), false)
	subscription := image.Resource{Type: image.ResourceClientMetrics, Name: "m"}
	for _, c := range []struct {
		name, value string
		want        kerrors.Code
	}{
		{"interval.ms", " 100 ", kerrors.None},
		{"interval.ms", "bbb", kerrors.InvalidConfig},
		{"interval.ms", "3000000000", kerrors.InvalidConfig},
		{"interval.ms", " 99", kerrors.InvalidRequest},
		{"metrics", "a,,b", kerrors.InvalidConfig},
		{"match", "client_ip=a", kerrors.InvalidRequest},
		{"no.such", "bbb", kerrors.InvalidRequest},
	} {
		records := []*recordschema.ConfigRecord{{Name: c.name, Value: &c.value}}
		if err := w.core.validateConfigs(subscription, nil, records, false); code(err) != c.want {
			t.Errorf("%s=%s: %v, want %v", c.name, c.value, err, c.want)
		}
	}
}
