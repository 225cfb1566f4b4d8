package server

import (
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/wire"
)

// TestASchemaIDIsNotGivenAgainWhenTheTopicHasLostIt loses the whole topic while no registry runs, so that no broker
// remembers an id.
func TestASchemaIDIsNotGivenAgainWhenTheTopicHasLostIt(t *testing.T) {
	disk := vfs.NewMem()
	n := startRegistryNode(t, disk, withRegistry)
	before := []int{n.register("a", fixedOf(1)).ID, n.register("b", fixedOf(2)).ID, n.register(":.c:a", fixedOf(3)).ID}
	n.end(t)

	n = startRegistryNode(t, disk)
	if _, err := n.admin.DeleteTopic(t.Context(), wire.SchemasTopic); err != nil {
		t.Fatal(err)
	}
	n.end(t)

	n = startRegistryNode(t, disk, withRegistry)
	after := []int{n.register("new", fixedOf(4)).ID, n.register(":.c:new", fixedOf(5)).ID, n.register(":.d:new", fixedOf(6)).ID}
	if !slices.Equal(before, []int{1, 2, 1}) || !slices.Equal(after, []int{3, 2, 1}) {
		t.Errorf("the ids were %v, and after the loss are %v", before, after)
	}
	if n.out.has("has no effect") {
		t.Error("the node warns of the stored ids")
	}
}

func TestAConsumerThatNamesNoContextGetsTheSchemaOfItsSubject(t *testing.T) {
	n := startRegistryNode(t, vfs.NewMem(), withRegistry)
	n.register("clicks-value", fixedOf(1))
	n.register(":.linked:payments-value", fixedOf(2))
	for _, path := range []string{"/schemas/ids/1?subject=payments-value", "/subjects/payments-value/versions/latest"} {
		wantAnswer(t, call(t, "GET", n.url+path, ""), "200", `size\":2`)
	}
	wantAnswer(t, call(t, "POST", n.url+"/subjects/payments-value", `{"schema":`+strconv.Quote(fixedOf(2).Schema)+`}`), "200", ":.linked:")
	wantAnswer(t, call(t, "GET", n.url+"/schemas/ids/1?subject=other-value", ""), "200", `size\":1`)

	n.register("list", sr.Schema{Schema: `{"type":"array","items":"F"}`, References: []sr.SchemaReference{{Name: "F", Subject: "clicks-value", Version: 1}}})
	wantAnswer(t, call(t, "GET", n.url+"/subjects/list/versions/1?format=resolved", ""), "200", `size\":1`)
	wantAnswer(t, call(t, "GET", n.url+"/v1/metadata/version", ""), "200", `"version"`)
}
