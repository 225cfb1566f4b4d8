package main

import (
	"os"
	"os/exec"
	"testing"
)

// asExample makes the test binary run as the example, so that no test has to build it.
const asExample = "ORDERS_TEST_AS_EXAMPLE"

func TestMain(m *testing.M) {
	if os.Getenv(asExample) != "" {
		main()
		return
	}
	m.Run()
}

// example returns the command that runs the example in a process of its own.
func example(args ...string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(os.Environ(), asExample+"=1")
	return cmd
}
