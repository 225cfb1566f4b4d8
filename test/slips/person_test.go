package slips

import (
	"bytes"
	"regexp"
	"slices"
)

// identities are the id of a node in meta.properties, and the ids of the voters in quorum-state.
var identities = regexp.MustCompile(`node\.id=.*|"currentVoters":\[(\{"voterId":\d+\},?)+\]`)

// mayNeedPerson reports whether a refusal can pass. In a cluster the other replicas are complete, so node 1 has to mend
// itself. The exceptions are what no replica can tell it.
func (r *run) mayNeedPerson() bool {
	return r.template.size == 1 || slices.ContainsFunc(r.changed, func(name string) bool {
		was, is := r.template.files[name], r.slipped[name]
		switch {
		case isWithin(name, bucketDir): // it is the only copy of its records, or a setting names another one
			return true
		case name == diskA && r.slip.name == "removed": // a directory that is missing may be a mistake in log.dirs
			return true
		case name == diskA, name == diskB: // it says that it is another disk
			return r.slip.name == "late-mount-formatted"
		}
		own, now := identities.Find(was.data), identities.Find(is.data)
		return own != nil && now != nil && !bytes.Equal(own, now) // it says that it is the disk of another node or quorum
	})
}
