// Package lateness tells a slow cluster from a silent machine. Both look the same at first: something
// is overdue. But where the machines are overloaded, they have all been late before, the one that
// judges included. So the limits for silence grow with the lateness of the last minutes.
//
// The controller uses that before it fences a broker early, and a leader before it removes a stalled
// follower. Only the time of such a step depends on it, never its safety.
//
// The package has no clock and no lock.
package lateness
