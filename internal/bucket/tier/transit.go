package tier

import (
	"fmt"
	"strconv"
	"strings"
)

// TransitFolder is in a cluster's folder, with the packs by which leaders replicate through the bucket. Each broker
// has a folder of its own there. The brokers' disks have every record of a pack.
const TransitFolder = "transit/"

// TransitFolderOf returns the folder of the packs that a broker writes.
func TransitFolderOf(clusterID string, broker int32) string {
	return clusterID + "/" + TransitFolder + strconv.Itoa(int(broker)) + "/"
}

// TransitID names a pack in its broker's folder.
type TransitID struct {
	TimeMs int64
	Random uint64
}

// String returns the name of the object.
func (id TransitID) String() string { return fmt.Sprintf("%013d-%016x", id.TimeMs, id.Random) }

// ParseTransitID reads the output of TransitID.String, and nothing else.
func ParseTransitID(name string) (TransitID, bool) {
	first, second, _ := strings.Cut(name, "-")
	timeMs, badTime := strconv.ParseUint(first, 10, 62)
	random, badRandom := strconv.ParseUint(second, 16, 64)
	id := TransitID{TimeMs: int64(timeMs), Random: random}
	return id, badTime == nil && badRandom == nil && id.String() == name
}

// IsOlder reports whether a pack was written more than ageMs ago. So is one from as far in the future, or a wrong
// clock would keep it for years.
func (id TransitID) IsOlder(ageMs, nowMs int64) bool {
	return max(nowMs-id.TimeMs, id.TimeMs-nowMs) > ageMs
}
