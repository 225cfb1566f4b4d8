// Package run has what goes into one run of the simulator and what comes out, as the player and its callers exchange it.
package run
