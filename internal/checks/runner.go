package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	logDir = "bin/check-logs"
	// hangFactor times its expected duration ends an attempt. It is generous, because speed is not under test.
	hangFactor = 8
	// graceAfterInterrupt lets a command clean up before it is killed.
	graceAfterInterrupt = 15 * time.Second
	// maxEchoBytes limits how much of a failed command's output is printed.
	maxEchoBytes = 1 << 20
)

var errInterrupted = errors.New("interrupted; the same command resumes here")

// runner runs shards and searches in a work tree, and records the results.
type runner struct {
	root     string
	out      io.Writer
	shards   []shard
	searches []search
	now      func() time.Time
	// build is the command that builds the binary under test.
	build string
	// tree is the fingerprint at the start. No result is recorded after the code has changed.
	tree fingerprint
}

// job is the commands of one attempt.
type job struct {
	name, receipt string
	commands      []string
	expected      time.Duration
}

// run makes an attempt and records it. An interrupted attempt is recorded only if it had already failed.
func (r *runner) run(ctx context.Context, j job) (attempt, error) {
	a, err := r.attempt(ctx, j)
	if err != nil {
		return a, err
	}
	if ctx.Err() != nil && len(a.Failures) == 0 {
		return a, errInterrupted
	}
	if err := r.record(context.WithoutCancel(ctx), j.receipt, a); err != nil {
		return a, err
	}
	if ctx.Err() != nil {
		return a, errInterrupted
	}
	return a, nil
}

func (r *runner) attempt(ctx context.Context, j job) (attempt, error) {
	before, err := r.unchangedTree(ctx)
	if err != nil {
		return attempt{}, err
	}
	started := r.now()
	a := attempt{Name: j.name, Prose: before.prose, Commit: before.commit, Machine: machine(), Started: started.UTC().Truncate(time.Second)}
	log, err := r.createLog(a)
	if err != nil {
		return a, err
	}
	defer log.Close()
	fmt.Fprintf(r.out, "=== %s (log: %s)\n", j.name, log.Name())
	tested, err := r.buildBinary(ctx, log)
	if err != nil {
		return a, err
	}
	defer tested.file.Close()
	for _, command := range j.commands {
		if ctx.Err() != nil {
			break
		}
		if err := r.step(ctx, &a, log, command, hangFactor*j.expected); err != nil {
			return a, err
		}
	}
	a.Seconds = int64(r.now().Sub(started).Round(time.Second).Seconds())
	a.Passed = len(a.Failures) == 0
	if a.Passed && !tested.isUnchanged() {
		return a, errBinaryChanged
	}
	return a, nil
}

func (r *runner) createLog(a attempt) (*os.File, error) {
	dir := filepath.Join(r.root, logDir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	name := fileNameOf(a.Name) + a.Started.Format("-20060102-150405") + ".log"
	return os.OpenFile(filepath.Join(dir, name), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644)
}

// step runs one command, and adds its result to the attempt.
func (r *runner) step(ctx context.Context, a *attempt, log *os.File, command string, limit time.Duration) error {
	fmt.Fprintln(log, "$", command)
	start, err := log.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	runErr := r.execute(ctx, log, command, limit)
	if ctx.Err() != nil {
		return nil // whatever failed may be due to the interruption
	}
	end, err := log.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	d, err := digestOf(io.NewSectionReader(log, start, end-start))
	if err != nil {
		return err
	}
	a.Checked = append(a.Checked, d.checked...)
	a.Retried = append(a.Retried, d.retried...)
	if runErr == nil && d.emptyRun != "" {
		runErr = errors.New(d.emptyRun)
	}
	if runErr == nil {
		return nil
	}
	a.Failures = append(a.Failures, failure{Command: command, Lines: append(d.failures, runErr.Error())})
	start = max(start, end-maxEchoBytes)
	_, err = io.Copy(r.out, io.NewSectionReader(log, start, end-start))
	fmt.Fprintf(r.out, "FAILED (%v): %s\n", runErr, command)
	return err
}

// execute runs a command in a process group of its own, so that no server outlives it and disturbs the next.
func (r *runner) execute(ctx context.Context, log *os.File, command string, limit time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	root, err := filepath.Abs(r.root)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(limited, "bash", "-eu", "-o", "pipefail", "-c", command)
	cmd.Dir, cmd.Env = root, environment(os.Environ(), root)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	cmd.WaitDelay = graceAfterInterrupt
	if err := cmd.Start(); err != nil {
		return err
	}
	err = cmd.Wait()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // usually the group is empty
	if limited.Err() != nil {
		return fmt.Errorf("still running after %v", limit)
	}
	return err
}

// inherited has the patterns of the only variables that commands inherit. They describe the machine, and do not change
// which tests a shard runs. A receipt must mean the same in every shell, and a denylist is never complete.
var inherited = []string{
	// The user, and the locations of programs and caches.
	"PATH", "HOME", "USER", "LOGNAME", "SHELL", "TERM", "LANG", "LC_*", "TMPDIR", "XDG_*", "LD_LIBRARY_PATH", "CC", "CXX",
	"GOROOT", "GOPATH", "GOCACHE", "GOMODCACHE", "GOTMPDIR", "GOTOOLCHAIN", "JAVA_HOME", "PYENV_*", "DOTNET_ROOT",
	"CARGO_HOME", "RUSTUP_*", "PEERS", "KUBERNETES_DIR", "TESTKIT_CONTAINER_PROGRAMS",
	// Proxies, certificates and package mirrors.
	"*PROXY", "*_proxy", "*_CERT*", "*_CA_BUNDLE", "*_CAINFO", "GO*SUMDB", "GOPRIVATE", "PIP_*", "NPM_CONFIG_*", "npm_config_*",
	"COREPACK_*", "CONDA_*", "MAMBA_*", "MAVEN_OPTS", "DEBIAN_FRONTEND",
	// Parallelism, and the variables of scripts/properties.sh, which no shard runs.
	"*_JOBS", "SOAK_LIMIT", "SOAK_FLAGS", "SOAK_BUILD",
}

func isInherited(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	return slices.ContainsFunc(inherited, func(pattern string) bool {
		matches, _ := filepath.Match(pattern, name)
		return matches
	})
}

func environment(ambient []string, root string) []string {
	kept := slices.DeleteFunc(slices.Clone(ambient), func(variable string) bool { return !isInherited(variable) })
	return append(kept,
		"TESTKIT_BIN="+filepath.Join(root, binaryFile),
		"TESTKIT_NEED_ALL=1",             // a test that this machine cannot run fails
		"GOFLAGS=-trimpath -count=1",     // Go's test cache does not know the binary under test
		"TESTKIT_SEED=1", "RAPID_SEED=1", // searches override these
	)
}

func machine() string {
	return fmt.Sprintf("%s/%s, %d cores, %s", runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), runtime.Version())
}

func (r *runner) unchangedTree(ctx context.Context) (fingerprint, error) {
	tree, err := takeFingerprint(context.WithoutCancel(ctx), r.root)
	if err == nil && tree.code != r.tree.code {
		err = errors.New(`the code changed during the run, so no further result is recorded; "git status" shows the files`)
		err = errors.Join(err, tree.untrackedError())
	}
	return tree, err
}

// record adds an attempt to a receipt, and generates the page again.
func (r *runner) record(ctx context.Context, name string, a attempt) error {
	after, err := r.unchangedTree(ctx)
	if err != nil {
		return err
	}
	if after.prose != a.Prose {
		a.Prose = "changed during the run"
	}
	old, err := readReceipt(r.root, name)
	if err != nil {
		return err
	}
	if err := writeReceipt(r.root, name, old.with(r.tree.code, a)); err != nil {
		return err
	}
	return r.writePage()
}
