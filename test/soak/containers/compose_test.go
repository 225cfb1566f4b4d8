package containers

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// service is what "docker-compose config" makes of one, and its container.
type service struct {
	Command     []string
	Environment map[string]string
	Healthcheck struct{ Test []string }
	Ports       []struct {
		HostIP    string `json:"host_ip"`
		Published string
		Target    int
	}
	Volumes []struct{ Source, Target string }

	box     *box
	process rig.Process
}

func (s *service) argv(command []string) []string {
	var env []string
	for name, value := range s.Environment {
		env = append(env, name+"="+value)
	}
	var mounts []mount
	for _, v := range s.Volumes {
		dir, err := s.box.volume(v.Source)
		must(s.box.t, err)
		mounts = append(mounts, mount{from: dir, at: v.Target})
	}
	return s.box.argv(command, env, mounts)
}

func (s *service) start() {
	command := s.Command
	if command == nil {
		command = []string{s.box.command}
	}
	must(s.box.t, s.process.Exec(s.argv(append([]string{s.box.entrypoint}, command...))...))
}

func (s *service) healthy(ctx context.Context) error {
	argv := s.argv(s.Healthcheck.Test[1:])
	_, err := run(exec.CommandContext(ctx, argv[0], argv[1:]...))
	return err
}

func (s *service) hasThreeVoters(ctx context.Context) error {
	argv := s.argv([]string{s.box.entrypoint, "cluster", "voters", "-b", "localhost:19092", "--format", "json"})
	out, err := run(exec.CommandContext(ctx, argv[0], argv[1:]...))
	var got struct{ Voters []json.RawMessage }
	if err == nil && (json.Unmarshal([]byte(out), &got) != nil || len(got.Voters) != 3) {
		return fmt.Errorf("the voters are %s", out)
	}
	return err
}

func TestComposeFiles(t *testing.T) {
	for file, nodes := range map[string]int{"one-node.yaml": 1, "three-nodes.yaml": 3} {
		t.Run(file, func(t *testing.T) {
			e, services := composeUp(t, file)
			if len(services) != nodes {
				t.Fatalf("%d services", len(services))
			}
			published := map[string]string{}
			for name, s := range services {
				testkit.Await(t, name+" to be healthy", s.healthy)
				testkit.Await(t, "the console of "+name, func(ctx context.Context) error { return probe(ctx, s.box.ip, "/topics") })
				for _, p := range s.Ports {
					if published["localhost:"+p.Published] = fmt.Sprint(name, ":", p.Target); p.HostIP != "127.0.0.1" {
						t.Errorf("the open port %s is published on %q", p.Published, p.HostIP)
					}
				}
			}
			if first := services["node-1"]; first != nil {
				testkit.Await(t, "three voters", first.hasThreeVoters)
			}
			l := startLoad(t, int16(nodes), kgo.SeedBrokers("localhost:9092"), kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
				return e.dial(ctx, network, published[address])
			}))
			for _, name := range slices.Sorted(maps.Keys(services)) {
				s := services[name]
				if code := s.process.Terminate(); code != 0 || s.healthy(t.Context()) == nil {
					t.Fatalf("%s has stopped with exit code %d, or is still healthy", name, code)
				}
				if nodes > 1 {
					l.awaitProgress()
				}
				s.start()
				testkit.Await(t, name+" to be in sync", func(ctx context.Context) error { return probe(ctx, s.box.ip, "/readyz?in-sync") })
			}
			l.check()
		})
	}
}

func composeUp(t *testing.T, file string) (*engine, map[string]*service) {
	text, err := run(exec.Command(program(t, "docker-compose"), "--file", filepath.Join(testkit.Root(), "packaging", "compose", file), "config", "--format", "json"))
	must(t, err)
	var project struct{ Services map[string]*service }
	must(t, json.Unmarshal([]byte(text), &project))
	e, names := newEngine(t), map[string]string{}
	for name, s := range project.Services {
		s.box, err = e.newBox()
		must(t, err)
		names[name] = s.box.ip
		t.Cleanup(func() {
			s.process.Kill()
			if s.box.end(); t.Failed() {
				t.Logf("log of %s:\n%s", name, s.process.Tail(40))
			}
		})
	}
	must(t, e.publish(names))
	for _, s := range project.Services {
		s.start()
	}
	return e, project.Services
}

func probe(ctx context.Context, ip, path string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+ip+":9644"+path, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, resp.Status)
	}
	return nil
}
