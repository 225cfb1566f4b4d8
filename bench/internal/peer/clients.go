package peer

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// These are the libraries of the programs in bench/clients.
const (
	Java       = "Java"
	Librdkafka = "librdkafka"
)

// ClientCommand installs a library, and returns its version and the command of a program in bench/clients, such as
// "Events". If that cannot run on this machine, it returns the reason.
func ClientCommand(root, library, program string) (argv []string, version string, err error) {
	dir := filepath.Join(root, "bench", "clients")
	if library == Java {
		if _, err := exec.LookPath("javac"); err != nil {
			return nil, "", errors.New("javac is missing (install JDK 25 and Maven)")
		}
		_, err := output("bash", Script(root), "install")
		return []string{"bash", Script(root), "run", filepath.Join(dir, program+".java")}, rig.KafkaVersion(), err
	}
	environment, err := output("bash", filepath.Join(root, "scripts", "clients.sh"), "python")
	if err != nil {
		return nil, "", fmt.Errorf("install confluent-kafka, which needs Python 3.15: %w", err)
	}
	python := filepath.Join(environment, "bin", "python")
	version, err = output(python, "-c", "import confluent_kafka; print(confluent_kafka.libversion()[0])")
	return []string{python, filepath.Join(dir, strings.ToLower(program)+".py")}, version, err
}

func output(argv ...string) (string, error) {
	var said bytes.Buffer
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, bytes.TrimSpace(said.Bytes()))
	}
	return string(bytes.TrimSpace(out)), nil
}

// Job is one load of a Client. Burst n goes to partition n modulo Partitions, and has the next events of the file.
type Job struct {
	Topic                           string
	Partitions, BurstEvents, Bursts int
	Interval                        time.Duration
	Settings                        []string // of the library, as KEY=VALUE
}

// Client is the program Events, as a producer or as a consumer. It does one job after the other, so that a
// virtual machine stays warm. A job is a line of its input. It answers each three times, with a line that is a JSON
// array of times on CLOCK_MONOTONIC, in nanoseconds:
//
//	   the producer                                    the consumer
//	1  has sent a burst to each partition: []          has those: []
//	2  has read another line: [when the next is due]   has all: [when each burst was complete]
//	3  has all acknowledgements: []                    has committed and left its group: []
//
// It ends if an event is refused, is missing for a minute, or is not the one that belongs in its place.
//
// The program Features describes its own jobs, which go through Ask.
type Client struct {
	role    string
	cmd     *exec.Cmd
	input   io.Writer
	answers *bufio.Reader
	log     rig.Output
}

// StartClient starts a command of ClientCommand. role is its first argument: for Events, produce or consume.
func StartClient(argv []string, role string, args ...string) (*Client, error) {
	c := &Client{role: role, cmd: exec.Command(argv[0], argv[1:]...)}
	c.cmd.Args = slices.Concat(c.cmd.Args, []string{role}, args)
	c.cmd.Stderr = &c.log
	input, errIn := c.cmd.StdinPipe()
	answers, errOut := c.cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut); err != nil {
		return nil, err
	}
	c.input, c.answers = input, bufio.NewReader(answers)
	return c, c.cmd.Start()
}

// Begin hands over a job. If the program has ended, the next Answer says why.
func (c *Client) Begin(j Job) {
	fmt.Fprintf(c.input, "%s\t%d\t%d\t%d\t%d\t%s\n",
		j.Topic, j.Partitions, j.BurstEvents, j.Bursts, j.Interval.Nanoseconds(), strings.Join(j.Settings, "\t"))
}

// Ask hands a job to a program that answers only once.
func (c *Client) Ask(fields []string) ([]int64, error) {
	fmt.Fprintln(c.input, strings.Join(fields, "\t"))
	return c.Answer()
}

// StartClock lets a producer send the bursts that have a time, and returns when the first is due.
func (c *Client) StartClock() (startNs int64, err error) {
	fmt.Fprintln(c.input)
	times, err := c.Answer()
	if err != nil {
		return 0, err
	}
	if len(times) != 1 {
		return 0, fmt.Errorf("%s: the start is %v", c.role, times)
	}
	return times[0], nil
}

// Answer waits for the next answer.
func (c *Client) Answer() (timesNs []int64, err error) {
	line, err := c.answers.ReadBytes('\n')
	if err != nil {
		c.Stop()
		return nil, fmt.Errorf("%s: %v: %s", c.role, c.cmd.ProcessState, c.Said())
	}
	if err := json.Unmarshal(line, &timesNs); err != nil {
		return nil, fmt.Errorf("%s: it printed %.200q", c.role, line)
	}
	return timesNs, nil
}

// Said returns the last lines of the program's log.
func (c *Client) Said() string { return c.log.Tail(10) }

// PID returns the id of the process.
func (c *Client) PID() int { return c.cmd.Process.Pid }

// Stop ends the process, if it still runs.
func (c *Client) Stop() {
	_ = c.cmd.Process.Kill()
	_ = c.cmd.Wait()
}
