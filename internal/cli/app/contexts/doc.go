// Package contexts keeps clusters under names. A context is a client file, NAME.properties, in a
// directory of the user's own. The file "current" there names the one that commands use by default.
//
// Invariants: the directory and its files are written for their owner alone, and each file is
// replaced as a whole. A context that others can change, or whose secrets they can read, is not used.
package contexts
