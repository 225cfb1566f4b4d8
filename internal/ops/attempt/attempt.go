// Package attempt has other names for the errors of package cluster.
package attempt

import "github.com/tidemark-io/tidemark/internal/ops/cluster"

// Error is cluster.Error.
type Error = cluster.Error

// Failed is cluster.Failed, and Refused is cluster.Refused.
var (
	Failed  = cluster.Failed
	Refused = cluster.Refused
)
