// Package brokerlease computes for how long the controller has promised not to fence a broker. While that lease
// holds, no other broker can have been elected for this one's partitions because of its silence.
//
// Package lifecycle renews the lease with each answer to a heartbeat. Package partition decides what a leader may
// acknowledge in each State.
package brokerlease
