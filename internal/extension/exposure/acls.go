package exposure

import (
	"fmt"
	"strings"
)

// Values of Report.ACLs. The third is "observe".
const (
	ACLsOff      = "off"
	ACLsEnforced = "enforce"
)

// UnenforcedACLs names the nodes that do not enforce ACLs although others do, and says how to fix that. A client needs
// only one such node to get around the ACLs. Both results are empty if the nodes agree.
func UnenforcedACLs(reports []Report) (finding, fix string) {
	var lax []string
	for _, r := range reports {
		switch r.ACLs {
		case ACLsEnforced:
		case ACLsOff:
			lax = append(lax, fmt.Sprintf("node %d (no authorizer)", r.Node))
			fix = "set authorizer.class.name there, and restart"
		default:
			lax = append(lax, fmt.Sprintf("node %d (authorizer.mode=%s)", r.Node, r.ACLs))
		}
	}
	if len(lax) == 0 || len(lax) == len(reports) {
		return "", ""
	}
	if fix == "" {
		fix = "set authorizer.mode=enforce for the cluster"
	}
	return fmt.Sprintf("ACLs are enforced on %d of %d nodes, but not on %s", len(reports)-len(lax), len(reports), strings.Join(lax, ", ")), fix
}
