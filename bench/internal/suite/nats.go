package suite

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

const natsModule = "github.com/nats-io/nats-server/v2"

// natsPrograms are nats-server and the client in bench/natsclient.
type natsPrograms struct{ server, client string }

// buildNATS builds both from the versions in the client's go.mod. The first time, that takes a
// minute or two. If they cannot be built, it returns nil, and the run fails.
func (r *Run) buildNATS() *natsPrograms {
	if !r.wanted(peer.NATS) {
		return nil
	}
	n := &natsPrograms{server: filepath.Join(r.o.Dir, "nats-server"), client: filepath.Join(r.o.Dir, "natsclient")}
	build := exec.Command("go", "build", "-trimpath", "-ldflags=-s", "-o", r.o.Dir, ".", natsModule)
	build.Dir, build.Env = filepath.Join(r.o.Root, "bench", "natsclient"), append(os.Environ(), "CGO_ENABLED=0")
	built := make(chan error, 1)
	go func() {
		out, err := build.CombinedOutput()
		if err != nil {
			err = fmt.Errorf("build: %w: %s", err, tail(out))
		}
		built <- err
	}()
	for range 10 { // after that, it counts as a hang
		select {
		case err := <-built:
			return r.builtNATS(n, err)
		case <-time.After(20 * time.Second):
			r.stillWorking()
		}
	}
	return r.builtNATS(n, <-built)
}

func (r *Run) builtNATS(n *natsPrograms, err error) *natsPrograms {
	if err != nil {
		r.fail("rabbitmq on "+peer.NATS, err)
		return nil
	}
	r.Out.Versions[peer.NATS] = strings.TrimPrefix(command(r.o.Root, n.server, "--version"), "nats-server: v") + " (Go module), file storage"
	return n
}

// natsRound does the work of the row rabbitmq on a new server for each sync setting. With an fsync
// for each message, a twentieth of the messages takes as long as all of them without.
func (r *Run) natsRound(n *natsPrograms) {
	if n == nil {
		return
	}
	if err := r.natsOnce(n, peer.NATS, r.rabbitMessages()); err != nil {
		r.fail("rabbitmq on "+peer.NATS, err)
	}
	if err := r.natsOnce(n, peer.NATSAlways, r.rabbitMessages()/20); err != nil {
		r.fail("rabbitmq on "+peer.NATSAlways, err)
	}
}

func (r *Run) natsOnce(n *natsPrograms, system string, messages int) error {
	server, err := peer.StartNATS(n.server, r.o.Dir, system == peer.NATSAlways)
	if err != nil {
		return err
	}
	defer server.Stop()
	return r.workOf(exec.Command(n.client, server.URL(), r.topic(), strconv.Itoa(messages), strconv.Itoa(rabbitBytes)), system, messages)
}

// workOf runs a client that prints its timings.
func (r *Run) workOf(client *exec.Cmd, system string, messages int) error {
	r.settle()
	out, err := outputOf(client)
	var took timings
	if err == nil {
		err = json.Unmarshal(out, &took)
	}
	if err == nil {
		r.addWork(system, messages, took)
	}
	return err
}

// outputOf runs a program. An error has the end of what it has written to stderr.
func outputOf(cmd *exec.Cmd) ([]byte, error) {
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, tail(said.Bytes()))
	}
	return out, nil
}
