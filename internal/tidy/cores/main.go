// Command cores prints the packages in which nothing can race, so that "make race" spares them the detector.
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
