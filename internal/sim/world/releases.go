package world

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/sim/machine"
)

// minorOf has the releases that the overlay can emulate.
var minorOf = map[string]int{"0.7.0": 7, "0.8.0": 8}

// chooseRelease lets about half of the nodes of a mixed cluster behave like one older release.
func (w *world) chooseRelease(n *node) {
	if w.generation == 0 && w.hasInAnyTheme("mixed-releases", 15) && choose(w, fmt.Sprintf("older-%d", n.id), false, true) {
		n.olderMinor = minorOf[choose(w, "older-release", "0.7.0", "0.8.0")]
	}
}

func (n *node) isOlder() bool { return n.olderMinor > 0 }

// runsUpTo reports whether a host has release 0.minor, or an earlier one.
func (w *world) runsUpTo(host *machine.Host, minor int) bool {
	for _, n := range w.machines {
		if n.host == host {
			return n.isOlder() && n.olderMinor <= minor
		}
	}
	return false
}
