// Package words writes numbers, sizes, times and names the way people read them, so that
// the console and the command line say the same.
package words
