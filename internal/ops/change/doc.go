// Package change makes changes in steps. Package staged decides what happens next.
// Package change reads the cluster, changes it, and writes the directory of a change.
//
// The directory has the plan (change.json), the journal (journal.ndjson), and an evidence
// from before the first step and after each one. A change of the whole cluster has no
// evidence. The tool keeps no other state, so a change can continue after the tool was killed.
//
// Invariants: the tool writes to the journal before it changes the cluster. Every change
// can be repeated, so a kill in between does no harm. Two processes never work on the
// same change.
//
// Each wave of moves is in the journal before the cluster has it. A run that was killed does not submit a wave
// again: it waits for what is under way, and leaves the rest to the next wave. So a move that somebody has
// cancelled can be told from one that never began.
//
// A change that hands topics over reads two clusters. Its journal has the ends of the logs before the first topic is
// promoted, and from then on the switch only goes forward.
//
// Guards can be set aside by name: --fewer-racks lets the last broker of a rack leave, and --fill-limit lets a dead
// broker be removed from a full cluster. Growing a cluster has missing internal topics created and then raises
// their replicas, because a node's file may still name one.
package change
