// Command bench measures Tidemark, Apache Kafka, RabbitMQ, NATS and the ceiling of this
// machine, and writes JSON, a table and plots. "make bench" and "make bench-quick" run
// it. bench/README.md describes the measures.
//
//	bench [flags]            run
//	bench render FILE.json   write table and plots of a run again
//	bench readme FILE.json   put the figures of a run into the pages that quote it
//	bench ceiling [flags]    the ceiling server, which the bench starts itself
//	bench floor [flags] FOLLOWER...   a node of the floor, likewise
//	bench crowd              the clients that connect at once, likewise
//	bench link DELAY FROM:TO...   the proxy that delays the traffic between nodes, likewise
package main

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/ceiling"
	"github.com/tidemark-io/tidemark/bench/internal/floor"
	"github.com/tidemark-io/tidemark/bench/internal/link"
	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/bench/internal/suite"
)

func main() {
	if err := command(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func command(args []string) error {
	switch {
	case len(args) > 0 && args[0] == "ceiling":
		return serveCeiling(args[1:])
	case len(args) > 0 && args[0] == "floor":
		return serveFloor(args[1:])
	case len(args) == 1 && args[0] == "crowd":
		return load.ServeCrowd(os.Stdin, os.Stdout)
	case len(args) > 2 && args[0] == "link":
		return serveLinks(args[1], args[2:])
	case len(args) == 2 && args[0] == "render":
		r, err := report.ReadJSON(args[1])
		if err != nil {
			return err
		}
		return write(r, filepath.Dir(args[1]), strings.TrimSuffix(filepath.Base(args[1]), ".json"))
	case len(args) == 2 && args[0] == "readme":
		return readme(args[1])
	}
	return measure(args)
}

// readme writes the figures of a run between the marks of the pages that quote it.
func readme(file string) error {
	run, err := report.ReadJSON(file)
	if err != nil {
		return err
	}
	for _, page := range report.Pages {
		old, err := os.ReadFile(page.Path)
		if err != nil {
			return err
		}
		text, missing, err := page.Fill(string(old), strings.TrimSuffix(file, ".json")+".md", run)
		if err != nil {
			return err
		}
		for _, label := range missing {
			fmt.Fprintf(os.Stderr, "%s: the run has no figure for %q\n", page.Path, label)
		}
		if err := os.WriteFile(page.Path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func optionFlags(f *flag.FlagSet, o *suite.Options) {
	f.StringVar(&o.Root, "root", ".", "root directory of the repository")
	f.StringVar(&o.Binary, "bin", "bin/tidemark", "binary under test")
	f.BoolVar(&o.Quick, "quick", false, "fewer cases and rounds: eight minutes")
	f.BoolVar(&o.Brief, "brief", false, "the rows that the pages quote, in about 30 minutes")
	f.BoolVar(&o.Volume, "volume", false, "the rows on models of cloud volumes, in at most 16 minutes; needs root")
	f.StringVar((*string)(&o.FileSystem), "fs", "", "with -volume: xfs or ext4; empty: what each row chooses")
	f.BoolVar(&o.Full, "full", false, "produce over the whole grid of sizes, partitions and codecs")
	f.StringVar(&o.Case, "case", "", "only the cases of kafka-tools, features, production, produce, latency, distance and replicas with this in their names")
	f.IntVar(&o.Pairs, "pairs", 0, "rounds; 0: 5, brief 3, quick 2, volume 1")
	f.IntVar(&o.Slow, "slow", 0, "rounds of what takes minutes; 0: 2, quick 1")
	f.DurationVar(&o.Budget, "budget", 0, "how long the run may take; what does not fit is left out and listed; 0: 2h30m, brief 45m, quick 7m, volume 15m")
	f.DurationVar(&o.Time, "time", 0, "length of a measure of kafka-tools, features, even-flow, production, lasting, growing, same-promise, tail, produce, fetch, latency, distance, many-partitions and the rows on volumes; 0: their own")
	f.Float64Var(&o.TailRate, "tail-rate", 0, "MB/s of the row tail; 0: half of Apache Kafka's lasting rate, or 100 without that")
	f.IntVar(&o.EventRate, "event-rate", 0, "events a second of the row production; 0: 5,000 with small batches, 40,000 with large ones")
	f.StringVar(&o.Other, "other", "", "a second tidemark binary, measured in turn with the one under test")
	f.StringVar(&o.OtherDurability, "other-durability", "replicated", "durability of the second binary: strict or replicated")
	f.BoolFunc("acks1", "produce with acks=1, whatever the titles say; only for comparing two binaries", func(string) error {
		load.Acks = 1
		return nil
	})
	f.StringVar(&o.Profiles, "profiles", "", "directory for CPU profiles of Tidemark; measures are slower with them")
}

func measure(args []string) error {
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	o := suite.Options{Log: os.Stderr}
	optionFlags(f, &o)
	dir := f.String("dir", "", "directory for the systems' data; empty: a temporary one")
	out := f.String("out", "bench/results", "directory for results")
	name := f.String("name", "", "name of the result files; empty: latest, or quick")
	only := f.String("only", "", "comma separated rows, for example produce,latency")
	systems := f.String("systems", "", "comma separated parts of systems' names, for example replicated,kafka")
	if err := f.Parse(args); err != nil {
		return err
	}
	if o.Time != 0 && o.Time < time.Second || o.TailRate < 0 {
		return errors.New("-time must be at least 1s, and -tail-rate above 0")
	}
	if o.EventRate != 0 && (o.EventRate < 100 || o.EventRate > 10_000_000) {
		return errors.New("-event-rate must be from 100 to 10000000")
	}
	if o.Volume && o.Brief || !o.Volume && o.FileSystem != "" {
		return errors.New("-volume does not go with -brief, and -fs needs -volume")
	}
	o.Rows, o.Systems = list(*only), list(*systems)
	defaults(&o, name)
	var err error
	if o.Self, err = os.Executable(); err != nil {
		return err
	}
	if o.Dir, err = os.MkdirTemp(*dir, "tidemark-bench-"); err != nil {
		return err
	}
	defer os.RemoveAll(o.Dir)
	for _, b := range []*string{&o.Binary, &o.Other} {
		if *b == "" {
			continue
		}
		if *b, err = filepath.Abs(*b); err != nil {
			return err
		}
	}
	o.Save = func(r *report.Results) error {
		if err := os.MkdirAll(*out, 0o755); err != nil {
			return err
		}
		if err := r.WriteJSON(*out, *name); err != nil {
			return err
		}
		return write(r, *out, *name)
	}
	raiseFileLimit()
	r, err := suite.New(o)
	if err != nil {
		return err
	}
	defer endOnSignal(r, o.Dir)()
	r.All()
	if n := len(r.Out.Failed); n > 0 {
		return fmt.Errorf("%d measures failed; see %s", n, filepath.Join(*out, *name+".md"))
	}
	return nil
}

// endOnSignal stops all processes and removes all data if the run is interrupted.
func endOnSignal(r *suite.Run, dir string) (stop func()) {
	c := make(chan os.Signal, 1)
	signal.Notify(c, os.Interrupt, syscall.SIGTERM)
	go func() {
		if _, ok := <-c; ok {
			r.Abort()
			_ = os.RemoveAll(dir)
			os.Exit(130)
		}
	}()
	return func() { signal.Stop(c); close(c) }
}

func defaults(o *suite.Options, name *string) {
	pairs, slow, file, budget := 5, 2, "latest", 150*time.Minute
	if o.Volume {
		pairs, file, budget = 1, "latest-volume", suite.VolumeBudget
	} else if o.Quick {
		pairs, slow, file, budget = 2, 1, "quick", 7*time.Minute
	} else if o.Brief {
		pairs, budget = 3, suite.BriefBudget
	}
	if o.Budget == 0 {
		o.Budget = budget
	}
	if o.Pairs == 0 {
		o.Pairs = pairs
	}
	if o.Slow == 0 {
		o.Slow = slow
	}
	if *name == "" {
		*name = file
	}
}

// raiseFileLimit raises the limit of open files, for brokers with ten thousand
// partitions.
func raiseFileLimit() {
	const want = 200_000
	var l syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l) == nil && l.Cur < want {
		l.Cur, l.Max = want, max(l.Max, want)
		if syscall.Setrlimit(syscall.RLIMIT_NOFILE, &l) != nil {
			l.Cur = l.Max
			_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &l) // as far as the system allows
		}
	}
}

func list(s string) []string {
	if s == "" {
		return nil
	}
	return strings.Split(s, ",")
}

func write(r *report.Results, dir, name string) error {
	if err := os.WriteFile(filepath.Join(dir, name+".md"), []byte(r.Markdown()), 0o644); err != nil {
		return err
	}
	return r.WritePlots(dir, name)
}

func serveCeiling(args []string) error {
	f := flag.NewFlagSet("ceiling", flag.ContinueOnError)
	listen := f.String("listen", "127.0.0.1:0", "address for Produce")
	raw := f.String("raw", "127.0.0.1:0", "address for sendfile")
	dir := f.String("dir", ".", "directory for the files")
	sync := f.Bool("sync", false, "fdatasync before each answer")
	if err := f.Parse(args); err != nil {
		return err
	}
	p, err := net.Listen("tcp", *listen)
	if err != nil {
		return err
	}
	q, err := net.Listen("tcp", *raw)
	if err != nil {
		return err
	}
	failed := make(chan error, 2)
	go func() { failed <- ceiling.ServeRaw(q, filepath.Join(*dir, "raw.bin")) }()
	go func() { failed <- (&ceiling.Server{Dir: *dir, Sync: *sync}).Serve(p) }()
	return errors.Join(<-failed)
}

func serveFloor(args []string) error {
	f := flag.NewFlagSet("floor", flag.ContinueOnError)
	listen := f.String("listen", "127.0.0.1:0", "address for clients and for a leader")
	dir := f.String("dir", ".", "directory for the journal")
	writes := f.Int("writes", 1, "journal writes in flight; 0: no journal")
	err := f.Parse(args)
	server := &floor.Server{Followers: f.Args()}
	if err == nil && *writes > 0 {
		server.Journal, err = floor.OpenJournal(filepath.Join(*dir, "journal"), *writes)
	}
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", *listen)
	if err != nil {
		return err
	}
	return server.Serve(l)
}

// serveLinks forwards each route, FROM:TO, from one port on loopback to another.
func serveLinks(delayText string, routes []string) error {
	delay, err := time.ParseDuration(delayText)
	if err != nil {
		return err
	}
	runtime.GOMAXPROCS(64) // a thread that wakes up must not wait until another one gives its processor back to Go
	failed := make(chan error, len(routes))
	for _, route := range routes {
		var from, to int
		if _, err := fmt.Sscanf(route, "%d:%d", &from, &to); err != nil {
			return fmt.Errorf("the route %q is not two ports, as in 9001:9002: %w", route, err)
		}
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: from})
		if err != nil {
			return err
		}
		go func() { failed <- link.Serve(l, to, delay, new(atomic.Int64)) }()
	}
	return <-failed
}
