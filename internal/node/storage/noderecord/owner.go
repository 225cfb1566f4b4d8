package noderecord

import "github.com/tidemark-io/tidemark/internal/protocol/types"

// Owner is what a directory's meta.properties says about it, apart from the node's id. It is zero if the file is missing
// or does not parse.
type Owner struct {
	ClusterID string
	Directory types.UUID
}

// Owner returns what meta.properties said when the copy was written.
func (r Record) Owner() Owner { return Owner{r.Node.ClusterID, r.Directory} }

// Corrects reports whether the copy of the record in a directory proves that its meta.properties is lost or damaged. The
// copy has a checksum, and that file has none. An id that is wholly different may have been set on purpose.
func (r Record) Corrects(found Owner, files Checkpoints) bool {
	generation, _ := files.RecoveryPoints.stamp(r.Directory)
	stampedHere := generation > 0
	switch {
	case found == r.Owner() || r.Directory.IsZero():
		return false
	case files.RecoveryPoints != nil && !stampedHere: // another program has run since, or the copy is from another disk
		return false
	case found == Owner{}:
		return true
	case found.Directory == r.Directory:
		return differInOneByte(found.ClusterID, r.Node.ClusterID)
	}
	fromOtherDisk := stampedHere && r.Node.Has(found.Directory)
	return found.ClusterID == r.Node.ClusterID && (fromOtherDisk || found.Directory.MayBe(r.Directory))
}

func differInOneByte(a, b string) bool {
	if len(a) != len(b) {
		return false
	}
	differing := 0
	for i := range len(a) {
		if a[i] != b[i] {
			differing++
		}
	}
	return differing == 1
}
