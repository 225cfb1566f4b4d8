// Package sorted has the node's ordered maps and sets. They are B-trees, whose copies cost nothing until they differ.
//
// Both types are interfaces for the sake of the build. Go compiles all methods of a generic struct again in every
// package that can reach it, even through private fields, and a B-tree has about eighty. Behind an interface, only the
// package that makes a tree compiles it. The price is that a key which points to the stack moves to the heap. So do not
// build a string to look something up on a hot path: use a [Set] of values.
//
// Nothing here has a lock. Many goroutines may read and fork a tree that nobody changes.
package sorted
