package cluster

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/exposure"
)

// noteUnenforcedACLs adds a problem if only some nodes enforce ACLs. It comes first, because data is exposed.
func (d *description) noteUnenforcedACLs() {
	if finding, fix := exposure.UnenforcedACLs(d.security); finding != "" {
		d.Problems = slices.Insert(d.Problems, 0, finding+": "+fix)
	}
}
