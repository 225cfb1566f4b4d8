package mirroring

import "strings"

// notesGroupPrefix begins the name of every group of notes.
const notesGroupPrefix = "tidemark.mirror."

// NotesGroup returns the group in whose commits the tools keep their notes about the mirrors of a source. Brokers
// treat it like any group.
func NotesGroup(source string) string { return notesGroupPrefix + source }

// IsNotesGroup reports whether a group holds such notes. It consumes nothing, so the tools do not judge it.
func IsNotesGroup(group string) bool { return strings.HasPrefix(group, notesGroupPrefix) }

// OffsetHeader is the header that a record gets on its way back to the old cluster, if it cannot have the same offset
// there. Its value is the offset that the record has here, in decimal digits.
const OffsetHeader = "tidemark.mirror.offset"
