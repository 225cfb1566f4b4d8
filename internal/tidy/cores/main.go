// Command cores prints the packages that "make cores" tests without the race detector.
package main

import (
	"fmt"
	"os"

	"github.com/tidemark-io/tidemark/internal/tidy"
)

func main() {
	dirs, err := tidy.Sequential()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	for _, dir := range dirs {
		fmt.Println("./" + dir)
	}
}
