package peer

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// parallelConsumerVersion is the version in pom.xml.
const parallelConsumerVersion = "0.5.3.3"

// ParallelConsumer is Confluent's parallel-consumer, in a small program of ours that
// reads a topic and prints the rate.
type ParallelConsumer struct{ source, jars string }

// NewParallelConsumer downloads the jars from Maven once. If it cannot run on this
// machine, it returns the reason.
func NewParallelConsumer(root string) (*ParallelConsumer, error) {
	for _, tool := range []string{"javac", "mvn"} {
		if _, err := exec.LookPath(tool); err != nil {
			return nil, fmt.Errorf("%s is missing (install JDK 25 and Maven)", tool)
		}
	}
	cache := os.Getenv("PEERS") // as in test/peers/kafka
	if cache == "" {
		dir, err := os.UserCacheDir()
		if err != nil {
			return nil, err
		}
		cache = filepath.Join(dir, "kafka-peer")
	}
	directory := filepath.Join(root, "bench", "parallelconsumer")
	p := &ParallelConsumer{source: filepath.Join(directory, "Rate.java"), jars: filepath.Join(cache, "parallel-consumer-"+parallelConsumerVersion)}
	if _, err := os.Stat(p.jars); err == nil {
		return p, nil
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return nil, err
	}
	part, err := os.MkdirTemp(cache, "parallel-consumer-part-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(part)
	out, err := exec.Command("mvn", "-q", "-B", "-f", filepath.Join(directory, "pom.xml"), "dependency:copy-dependencies",
		"-DoutputDirectory="+filepath.Join(part, "jars"), "-DincludeScope=runtime").CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("its jars: %w: %s", err, bytes.TrimSpace(out))
	}
	return p, os.Rename(filepath.Join(part, "jars"), p.jars)
}

// Version returns the version of the library.
func (p *ParallelConsumer) Version() string { return parallelConsumerVersion }

// Rate reads a topic rounds times, each time with a new group. It returns the records per
// second of each round.
func (p *ParallelConsumer) Rate(ctx context.Context, addr, topic, group string, records, parallel, rounds int) ([]float64, error) {
	cmd := exec.CommandContext(ctx, "java", "-cp", filepath.Join(p.jars, "*"), p.source,
		addr, topic, group, strconv.Itoa(records), strconv.Itoa(parallel), strconv.Itoa(rounds))
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, bytes.TrimSpace(said.Bytes()))
	}
	var rates []float64
	for _, field := range strings.Fields(string(out)) {
		rate, err := strconv.ParseFloat(field, 64)
		if err != nil {
			return nil, fmt.Errorf("it printed %q", out)
		}
		rates = append(rates, rate)
	}
	if len(rates) != rounds {
		return nil, fmt.Errorf("it printed %q", out)
	}
	return rates, nil
}
