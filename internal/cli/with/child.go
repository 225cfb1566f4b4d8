package with

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/tidemark-io/tidemark/internal/cli/app"
)

// The exit codes that a shell gives.
const (
	exitCannotRun = 126
	exitNotFound  = 127
	exitBySignal  = 128 // plus the number of the signal
)

// passedOn are the signals that the command gets from this process.
var passedOn = []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2}

// runCommand returns when the command has ended.
func runCommand(ctx context.Context, a *app.App, addrs addresses, command []string) error {
	signals := make(chan os.Signal, len(passedOn))
	for _, s := range passedOn {
		if !signal.Ignored(s) { // the command inherits that, as under nohup
			signal.Notify(signals, s)
		}
	}
	defer signal.Stop(signals)
	if err := ctx.Err(); err != nil {
		return err
	}

	child := exec.Command(command[0], command[1:]...) //nolint:noctx // a signal asks it to end, and it may take its time
	child.Stdin, child.Stdout, child.Stderr = a.In, a.Out, a.Err
	child.Env = environment(os.Environ(), addrs)
	child.SysProcAttr = endWithParent()
	runtime.LockOSThread() // for Linux, the parent is this thread
	defer runtime.UnlockOSThread()
	if err := child.Start(); err != nil {
		return cannotStart(command[0], err)
	}
	ended := make(chan error, 1)
	go func() { ended <- child.Wait() }()
	for {
		select {
		case s := <-signals:
			if !isFromKeyboard(s) {
				_ = child.Process.Signal(s) // it may just have ended
			}
		case err := <-ended:
			return exitOf(err)
		}
	}
}

// environment names the new cluster. It drops the variables that would lead Tidemark's commands to another one.
func environment(inherited []string, addrs addresses) []string {
	kept := slices.DeleteFunc(inherited, func(variable string) bool {
		return strings.HasPrefix(variable, "TIDEMARK_CONTEXT=") || strings.HasPrefix(variable, "TIDEMARK_COMMAND_CONFIG=")
	})
	return append(kept,
		"KAFKA_BOOTSTRAP_SERVERS="+addrs.BootstrapServers,
		"TIDEMARK_BOOTSTRAP_SERVER="+addrs.BootstrapServers,
		"SCHEMA_REGISTRY_URL="+addrs.SchemaRegistryURL,
		"TIDEMARK_CONTROL_URL="+addrs.ControlURL,
	)
}

// isFromKeyboard reports whether the terminal has sent a signal to the command too. A second Ctrl-C makes many test
// runners skip their cleanup. Go does not tell who has sent a signal, so any SIGINT or SIGQUIT counts while this
// process is in the foreground of a terminal.
func isFromKeyboard(s os.Signal) bool {
	if s != syscall.SIGINT && s != syscall.SIGQUIT {
		return false
	}
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	defer terminal.Close()
	foreground, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && foreground == syscall.Getpgrp()
}

func cannotStart(name string, err error) error {
	e := app.Failed("%s cannot be run: %w", name, err)
	e.Code = exitCannotRun
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		e.Code = exitNotFound
	}
	if strings.Contains(name, " ") {
		e = e.Fix("write the command without quotes around it, or run it with sh -c")
	}
	return e
}

func exitOf(err error) error {
	var failed *exec.ExitError
	if !errors.As(err, &failed) {
		return err
	}
	if status, ok := failed.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return app.Exit(exitBySignal + int(status.Signal()))
	}
	return app.Exit(failed.ExitCode())
}
