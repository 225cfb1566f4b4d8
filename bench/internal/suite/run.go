package suite

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/disk"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/testkit/volume"
)

// Options configure a run.
type Options struct {
	Root   string // root of the repository
	Binary string // the tidemark binary under test
	Self   string // this program, which also is the ceiling server
	Dir    string // for the data of all systems, on the disk to measure
	Quick  bool
	Brief  bool // see brief.go
	Full   bool // measure the whole grid of produce
	// Volume chooses the rows of volume.go. FileSystem is that of their volumes, or empty for what each row chooses.
	Volume     bool
	FileSystem volume.FileSystem
	// Budget is how long the run may take; see budget.go.
	Budget time.Duration
	// Time is the length of a measure, or 0 for what each row chooses.
	Time time.Duration
	// TailRate is the load of the row tail in MB/s, or 0 for half of Apache Kafka's lasting rate.
	TailRate float64
	// EventRate is the load of the row production in events a second, or 0 for that of each case.
	EventRate int
	// Other is a second Tidemark binary to compare with, or empty.
	Other string
	// OtherDurability is strict or replicated.
	OtherDurability string
	Pairs           int
	// Case restricts kafka-tools, features, production, produce, latency, distance and replicas to cases whose names
	// contain it.
	Case string
	// Slow is the number of rounds for measures that take minutes (start, many-partitions).
	Slow int
	Rows []string // empty means all
	// Systems restricts the run to systems whose names contain one of these. Empty means
	// all.
	Systems []string
	// Profiles is a directory for CPU profiles of Tidemark, or empty.
	Profiles string
	Log      io.Writer
	// Save is called after each row, so that an interrupted run keeps its results.
	Save func(*report.Results) error
}

// Run is a benchmark run.
type Run struct {
	o   Options
	Out *report.Results
	// brokers are all that can run on this machine. running are those that are started
	// and warm, for produce, fetch and latency.
	brokers  []peer.Peer
	ceilings []peer.Peer
	floors   []peer.Peer
	running  []peer.Peer
	topics   int
	// deleting is set while the running systems are those of upDeleting.
	deleting bool
	// large has the topics of each running broker that has ten thousand partitions. While it is
	// set, the running systems are no longer those that up starts.
	large map[string][]string
	// progress is set in the copy on which a row works; see hang.go.
	progress *progress
	// end is when the run should be over, and rowEnd when the current row should be.
	end, rowEnd time.Time
	// rabbitNode is set while RabbitMQ runs.
	rabbitNode *atomic.Pointer[peer.RabbitMQ]
}

// row is one measure. quick is set if the quick run includes it. share is its part of the
// time, in minutes of a whole run on an idle machine.
type row struct {
	name  string
	quick bool
	share int
	f     func(*Run) error
}

var rows = []row{
	{report.ToolsZones, false, 12, (*Run).kafkaToolsInZones},
	{report.Tools, false, 10, (*Run).kafkaTools},
	{report.ToolsVolume, false, 5, (*Run).kafkaToolsOnVolume},
	{report.Features, false, 12, (*Run).features},
	{"production", false, 100, (*Run).production},
	// These share the brokers of upDeleting.
	{"lasting", false, 14, (*Run).lasting},
	{"growing", false, 1, (*Run).growing},
	{"same-promise", false, 2, (*Run).samePromise},
	{"tail", false, 8, (*Run).tail},
	{"replicas", false, 14, (*Run).replicas},
	{"distance", false, 5, (*Run).distance},
	// These share the brokers of up, so that Apache Kafka is started and warmed once.
	{"produce", true, 18, (*Run).produce},
	{"fetch", true, 6, (*Run).fetch},
	{"latency", true, 8, (*Run).latency},
	{"rabbitmq", false, 5, (*Run).rabbit},
	{"other-clients", false, 2, (*Run).foreign},
	{"cleaner", false, 5, (*Run).cleaner},
	{"transactions", false, 3, (*Run).transactions},
	{"consumers", false, 5, (*Run).consumers},
	{"push", false, 2, (*Run).push},
	{"many-partitions", false, 12, (*Run).many},
	{"large-group", false, 8, (*Run).group},
	// These have brokers of their own. The last ones are left out first if the time is short.
	{"memory", true, 6, (*Run).memory},
	{report.Compaction, false, 2, (*Run).compaction},
	{report.EvenFlow, false, 4, (*Run).evenFlow},
	{"clients", false, 2, (*Run).clients},
	{"silence", false, 5, (*Run).silence},
	{"controller", false, 1, (*Run).controller},
	{"queues", false, 16, (*Run).queues},
	{"huge-node", false, 2, (*Run).hugeNode},
	{"idle-partitions", false, 2, (*Run).idlePartitions},
	{"start", true, 10, (*Run).start},
	{"throwaway", false, 1, (*Run).throwaway},
	{"failover", false, 14, (*Run).failover},
	{"moves", false, 4, (*Run).moves},
	{"fetch-tls", true, 4, (*Run).fetchTLS},
	{"sasl-ssl", false, 3, (*Run).saslSSL},
	{"logins", false, 3, (*Run).logins},
	{"acls", false, 3, (*Run).acls},
	{"balance", false, 1, (*Run).balance},
	{"build", false, 3, (*Run).build},
}

func (o Options) allRows() []row {
	if o.Volume {
		return volumeRows
	}
	return rows
}

// todo returns the rows of this run.
func (r *Run) todo() []row {
	if r.o.Brief && len(r.o.Rows) == 0 {
		return briefTodo()
	}
	var out []row
	for _, row := range r.o.allRows() {
		if len(r.o.Rows) > 0 && slices.Contains(r.o.Rows, row.name) || len(r.o.Rows) == 0 && (row.quick || !r.o.Quick || r.o.Volume) {
			out = append(out, row)
		}
	}
	return out
}

// New prepares a run, and records which systems cannot run on this machine.
func New(o Options) (*Run, error) {
	for i, given := range o.Rows {
		o.Rows[i] = report.RowName(given)
		if !slices.ContainsFunc(o.allRows(), func(r row) bool { return r.name == o.Rows[i] }) {
			return nil, fmt.Errorf("this run has no row %q; bench/README.md lists the rows, and which need -volume", given)
		}
	}
	if o.Volume {
		if err := checkVolumes(o.FileSystem); err != nil {
			return nil, err
		}
	}
	r := &Run{o: o, rabbitNode: new(atomic.Pointer[peer.RabbitMQ]), Out: &report.Results{
		Date: time.Now(), Quick: o.Quick, Volume: o.Volume, Settings: map[string][]string{}, Absent: map[string]string{},
	}}
	if err := r.findSystems(); err != nil {
		return nil, err
	}
	r.Out.Box, r.Out.Versions = describe(&o)
	return r, nil
}

// findSystems lays out the brokers and the ceilings, without starting them.
func (r *Run) findSystems() error {
	o := r.o
	r.brokers, r.ceilings = nil, nil
	add := func(p peer.Peer) {
		if r.wanted(p.Name()) {
			r.brokers = append(r.brokers, p)
			r.Out.Settings[p.Name()] = p.Settings()
		}
	}
	ours := [][3]string{{peer.Replicated, o.Binary, "replicated"}, {peer.Strict, o.Binary, "strict"}}
	if o.Volume {
		ours = append(ours, [3]string{peer.Relaxed, o.Binary, "relaxed"})
	}
	if o.Other != "" {
		ours = append(ours, [3]string{peer.Other, o.Other, o.OtherDurability})
	}
	for _, t := range ours {
		p, err := peer.NewTidemark(t[0], t[1], t[2], o.Dir)
		if err != nil {
			return err
		}
		add(p)
	}
	if r.wanted(peer.Kafka) {
		if k, err := peer.NewKafka(o.Root, o.Dir); err != nil {
			r.Out.Absent[peer.Kafka] = err.Error()
		} else {
			add(k)
		}
	}
	for _, sync := range []bool{false, true} {
		if c := peer.NewCeiling(o.Self, o.Dir, sync); r.wanted(c.Name()) && !(sync && o.Quick) && !o.Brief {
			r.ceilings = append(r.ceilings, c)
		}
	}
	r.floors = slices.DeleteFunc(peer.NewFloors(o.Self, o.Dir), func(p peer.Peer) bool { return !r.wanted(p.Name()) })
	if len(r.brokers) == 0 && !r.wanted(peer.Disk) {
		return errors.New("no system to measure")
	}
	return nil
}

func (r *Run) wanted(name string) bool {
	if len(r.o.Systems) == 0 {
		return true
	}
	for _, s := range r.o.Systems {
		if strings.Contains(strings.ToLower(name), strings.ToLower(s)) {
			return true
		}
	}
	return false
}

// All runs the rows. It records failures and goes on.
func (r *Run) All() {
	begin := time.Now()
	r.end = begin.Add(r.o.Budget)
	defer r.down()
	todo := r.todo()
	for i, row := range todo {
		at := time.Now()
		r.shareOut(todo, i)
		if r.fits(row.name) {
			r.one(row)
		}
		r.logf("%s took %.0f s", row.name, time.Since(at).Seconds())
		r.Out.Took = time.Since(begin).Round(time.Second).String()
		r.Out.Box["load average at the end"] = loadAverage()
		if err := r.o.Save(r.Out); err != nil {
			r.fail("save", err)
		}
	}
}

func (r *Run) logf(format string, args ...any) {
	fmt.Fprintf(r.o.Log, time.Now().Format("15:04:05 ")+format+"\n", args...)
}

func (r *Run) fail(what string, err error) {
	r.record(func() { r.Out.Failed = append(r.Out.Failed, fmt.Sprintf("%s: %v", what, err)) })
	r.logf("%s FAILED: %v", what, err)
}

// add records a value and prints it.
func (r *Run) add(s report.Series, value float64) {
	r.record(func() { r.Out.Add(s, value) })
	r.logf("%-15s %-34s %-22s %-12s %s %s", s.Row, s.Case, s.System, s.Metric, report.Figure(value), s.Unit)
}

const topicPrefix = "bench-"

// topic returns a new topic name.
func (r *Run) topic() string {
	r.topics++
	return fmt.Sprint(topicPrefix, r.topics)
}

// up starts and warms the systems that do not run yet.
func (r *Run) up() {
	if r.running != nil && r.large == nil && !r.deleting {
		return
	}
	r.down()
	r.startAll(slices.Concat(r.brokers, r.ceilings), func(p peer.Peer) error { return r.warm(peer.Cluster{p}) })
}

// upDeleting is up for the rows in which retention deletes.
func (r *Run) upDeleting() {
	if r.deleting {
		return
	}
	r.down()
	var all []peer.Peer
	for _, usual := range r.brokers {
		p, err := peer.Deleting(usual)
		if err != nil {
			r.fail("start of "+usual.Name(), err)
			continue
		}
		all = append(all, p)
	}
	r.Out.Settings["Each broker of the rows lasting, growing, same-promise and tail"] = []string{peer.LookOften}
	r.startAll(all, r.warmLasting)
	r.deleting = true
}

func (r *Run) startAll(systems []peer.Peer, warm func(peer.Peer) error) {
	for _, p := range systems {
		if err := startWarm(p, warm); err != nil {
			r.fail("start of "+p.Name(), err)
			continue
		}
		r.running = append(r.running, p)
	}
}

func startWarm(p peer.Peer, warm func(peer.Peer) error) error {
	if err := peer.Start(p); err != nil {
		return err
	}
	err := warm(p)
	if err != nil {
		p.Kill()
	}
	return err
}

// down stops the running systems and removes their data.
func (r *Run) down() {
	for _, p := range r.running {
		p.Kill()
		if r.large[p.Name()] != nil {
			peer.SetAside(p)
		}
		peer.Remove(p)
	}
	r.running, r.large = nil, nil
	r.deleting = false
}

func isCeiling(p peer.Peer) bool { return p.Name() == peer.Ceiling || p.Name() == peer.CeilingF }

// settle keeps the writes and deletions of one measure out of the next.
func (r *Run) settle() { disk.Settle(r.o.Dir) }

// length returns how long a measure takes, whose row would choose usual.
func (r *Run) length(usual time.Duration) time.Duration { return cmp.Or(r.o.Time, usual) }
