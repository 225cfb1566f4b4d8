// Package past is the tools' one reader of the history. It asks all nodes, or the store of a recorder, merges their
// events and series, and names what is missing.
//
// A cluster in which no node keeps a history gives ErrNotKept. One such node among others is a gap.
package past
