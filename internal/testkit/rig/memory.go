package rig

import "os"

// The nodes of a test must have the same budgets on every machine. With GOMEMLIMIT=off, a node leaves its control group
// unread. Every child inherits the variable, however the test starts it, and older releases take no offence at it.
func init() {
	if os.Getenv("GOMEMLIMIT") == "" {
		_ = os.Setenv("GOMEMLIMIT", "off") // the name is valid
	}
}
