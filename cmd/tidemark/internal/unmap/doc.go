// Package unmap gives back the pages of the binary that only the start of a node needed.
//
// Go initializes every package that is linked, those of the command line and the console too, and
// the kernel maps the neighbours of each page that is touched. So the start maps most of the
// binary, and a node never needs much of that again. The pages stay in the page cache, where the
// kernel may now drop them first. One that is needed again costs a minor fault.
//
// Only pages that are equal to the file are unmapped.
package unmap
