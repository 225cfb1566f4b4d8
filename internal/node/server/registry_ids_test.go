package server

import (
	"slices"
	"testing"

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
}
