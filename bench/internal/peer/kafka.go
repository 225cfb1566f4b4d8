package peer

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// deleteDelayMs is how soon all brokers remove deleted files. With the default of a
// minute, the benchmark could fill the disk.
const deleteDelayMs = "1000"

// kafka is Apache Kafka: one combined KRaft node with Kafka's own JVM settings. The
// script for the tests starts it.
type kafka struct {
	script, dir string
	port, node  int
	tls         *secure // nil means plaintext only
}

// NewKafka returns the peer, or the reason why it cannot run on this machine.
func NewKafka(root, dir string) (Peer, error) {
	for _, tool := range []string{"java", "mvn"} {
		if _, err := exec.LookPath(tool); err != nil {
			return nil, fmt.Errorf("%s is missing (apt-get install -y openjdk-17-jre-headless maven)", tool)
		}
	}
	k := &kafka{script: filepath.Join(root, "test", "peers", "kafka"), dir: filepath.Join(dir, "kafka"), port: freePort(), node: 1}
	if out, err := exec.Command("bash", k.script, "install").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("install: %w: %s", err, bytes.TrimSpace(out))
	}
	return k, nil
}

func (k *kafka) Name() string { return Kafka }

func (k *kafka) Settings() []string {
	out := []string{"log.segment.delete.delay.ms=" + deleteDelayMs}
	if k.tls != nil {
		out = append(out, k.tls.settings(k.Addr(), k.port+1)...)
	}
	return out
}

// Prepare lets the script write the configuration and format the directory. The script
// also starts the node once, and Prepare stops it again.
func (k *kafka) Prepare() error {
	if err := k.start(1); err != nil {
		return err
	}
	k.Stop()
	return nil
}

// start formats and starts this node and those after it.
func (k *kafka) start(nodes int) error {
	args := append([]string{"start", "-n", strconv.Itoa(nodes), "-p", strconv.Itoa(k.port), "-d", k.dir}, k.Settings()...)
	if out, err := k.sh(args...); err != nil {
		return fmt.Errorf("start: %w\n%s", err, out)
	}
	return nil
}

// sh runs the script. Its output goes to a file. A pipe would stay open, because the node
// that the script starts keeps the descriptors.
func (k *kafka) sh(args ...string) (string, error) {
	f, err := os.CreateTemp("", "bench-kafka-*")
	if err != nil {
		return "", err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	cmd := exec.Command("bash", append([]string{k.script}, args...)...)
	cmd.Stdout, cmd.Stderr = f, f
	err = cmd.Run()
	b, _ := os.ReadFile(f.Name())
	return string(b), err
}

// Exec returns once the process exists. The script then checks ten times a second whether
// the node responds, which makes the start a few milliseconds slower.
func (k *kafka) Exec() (time.Time, error) {
	_ = os.Remove(k.pidFile())
	at := time.Now()
	failed := make(chan error, 1)
	go func() {
		out, err := k.sh("up", "-d", k.dir, strconv.Itoa(k.node))
		if err != nil {
			err = fmt.Errorf("%w: %s", err, out)
		}
		failed <- err
	}()
	deadline := at.Add(10 * time.Second)
	for k.PID() == 0 {
		select {
		case err := <-failed:
			return at, errors.Join(errors.New("kafka did not start"), err)
		default:
		}
		if time.Now().After(deadline) {
			return at, errors.New("kafka wrote no process id within ten seconds")
		}
		time.Sleep(time.Millisecond)
	}
	return at, nil
}

func (k *kafka) pidFile() string { return filepath.Join(k.dir, strconv.Itoa(k.node), "pid") }

func (k *kafka) PID() int {
	b, err := os.ReadFile(k.pidFile())
	if err != nil {
		return 0
	}
	pid, _ := strconv.Atoi(strings.TrimSpace(string(b)))
	return pid
}

func (k *kafka) Kill() {
	if pid := k.PID(); pid != 0 {
		_ = syscall.Kill(pid, syscall.SIGKILL)
		awaitGone(pid)
	}
}

func (k *kafka) Stop() { _, _ = k.sh("stop", "-d", k.dir) }

func awaitGone(pid int) {
	deadline := time.Now().Add(time.Minute)
	for time.Now().Before(deadline) {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil || strings.Contains(string(b), ") Z ") {
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func (k *kafka) Dir() string  { return k.dir }
func (k *kafka) Addr() string { return fmt.Sprintf("127.0.0.1:%d", k.port) }

// Script returns the path of the script that runs Kafka's own tools.
func Script(root string) string { return filepath.Join(root, "test", "peers", "kafka") }
