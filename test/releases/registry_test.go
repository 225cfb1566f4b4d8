package releases

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// TestTheRegistryWaitsWhileTheThirdReleaseLeadsItsTopic: that release does not know the registry's API, but keeps its
// records like any others.
func TestTheRegistryWaitsWhileTheThirdReleaseLeadsItsTopic(t *testing.T) {
	testkit.NeedSoak(t)
	t.Parallel()
	c := testkit.Start(t, rig.Spec{
		Nodes: rig.WithRoles(rig.Both, rig.Broker), Registry: true, Settings: []string{"offsets.topic.replication.factor=1"},
	})
	registry, err := sr.NewClient(sr.URLs(c.Nodes[0].Node.RegistryURL()), sr.HTTPClient(&http.Client{}))
	must(t, err)
	register := func(text string, want int) {
		t.Helper()
		testkit.Await(t, "the id of "+text, func(ctx context.Context) error {
			id, err := registry.RegisterSchema(ctx, text, sr.Schema{Schema: `"` + text + `"`}, -1, -1)
			if err == nil && id != want {
				t.Fatalf("%s has id %d, want %d", text, id, want)
			}
			return err
		})
	}
	register("int", 1)
	other := c.Nodes[1]
	other.Stop()
	other.Program = releases[2].binary(t)
	other.Start()
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("_schemas", 0, []int32{2})
	testkit.Await(t, "a refusal that names the cause", func(ctx context.Context) error {
		if _, err := c.Admin().AlterPartitionAssignments(ctx, move); err != nil {
			return err
		}
		_, err := registry.Subjects(t.Context())
		if refusal, ok := errors.AsType[*sr.ResponseError](err); ok && refusal.ErrorCode == 50001 && strings.Contains(refusal.Message, "0.3.0") {
			return nil
		}
		return fmt.Errorf("the answer is %w", err)
	})
	if _, err := registry.RegisterSchema(t.Context(), "refused", sr.Schema{Schema: `"bytes"`}, -1, -1); err == nil {
		t.Error("a schema is confirmed although the leader cannot have taken it")
	}
	if text, err := registry.SchemaTextByID(t.Context(), 1); text != `"int"` {
		t.Errorf("the known id is %q: %v", text, err)
	}
	other.Stop()
	other.Program = ""
	other.Start()
	register("long", 2)
	register("int", 1)
}
