package exposure

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// FuzzReport: what is taken for a report is that of the right node, says something, and survives a relay.
func FuzzReport(f *testing.F) {
	for _, seed := range []string{`{"node":1,"transition":"open","listeners":[{"name":"A"}],"clients":[{"host":"h"}]}`, `{"node":1}`, `{"denied":true}`, ``} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		var resp, relayed kmsg.DescribeClusterResponse
		resp.UnknownTags.Set(ReportTag, content)
		r, err := In(&resp, 1)
		if err != nil {
			return
		}
		r.AddTo(&relayed)
		again, err := In(&relayed, 1)
		if r.Node != 1 || len(r.Listeners) == 0 || err != nil || !reflect.DeepEqual(r, again) {
			t.Errorf("%+v became %+v, %v", r, again, err)
		}
	})
}
