package cluster

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/extension/replacing"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/text/moment"
)

type description struct {
	ClusterID  string           `json:"cluster_id"`
	Controller int32            `json:"controller"`
	Brokers    []cluster.Broker `json:"brokers"`
	// Fenced brokers are registered, but lead nothing and are hidden from clients.
	Fenced []cluster.Broker `json:"fenced_brokers,omitempty"`
	// Lagging brokers answer clients from old metadata.
	Lagging []cluster.LaggingBroker `json:"lagging_brokers,omitempty"`
	// Unhealthy brokers run, but are slower than the others or unreachable, so the cluster works around them.
	Unhealthy []cluster.UnhealthyBroker `json:"unhealthy_brokers,omitempty"`
	// Replacements say what becomes of their replicas, in a cluster that has broker.replace.after.ms.
	Replacements []replacing.Status `json:"replacements,omitempty"`
	// Controllers is set if one of them has answered in the place of a broker.
	Controllers []cluster.Broker `json:"controllers,omitempty"`
	// Partitions is nil if they could not be read.
	Partitions *partitions      `json:"partitions,omitempty"`
	Moves      []cluster.Move   `json:"moves"`
	Strays     []cluster.Strays `json:"strays"`
	// Kept are committed records that followers have, and their leaders lack.
	Kept []cluster.KeptRecords `json:"kept_records,omitempty"`
	// Unserved are replicas that have no log or a gap, whatever the metadata says.
	Unserved []cluster.UnservedReplica `json:"unserved_replicas,omitempty"`
	// BucketFaults are the brokers that have not found the bucket of the cluster.
	BucketFaults []cluster.BucketFault `json:"bucket_faults,omitempty"`
	// Differences are the clocks and defaults by which brokers delete nothing, because the majority has others.
	Differences []cluster.Difference `json:"broker_differences,omitempty"`
	// Shortages are the brokers that refuse what is new for lack of memory, or soon will.
	Shortages []cluster.MemoryShortage `json:"memory_shortages,omitempty"`
	// Logs are the partitions that are damaged or held, whose bucket fails, or whose copy or uploads do not go on.
	Logs []troubledLog `json:"troubled_logs,omitempty"`
	// Backups is nil unless a broker tells of restore points, or of the hold after a restore.
	Backups *cluster.Backups `json:"backup,omitempty"`
	// Certificates are those of the nodes that tell.
	Certificates []cluster.Certificate `json:"certificates,omitempty"`
	// Quorum is nil if the cluster does not tell.
	Quorum *cluster.Quorum `json:"quorum,omitempty"`
	// QuorumMs is how long its leader took to answer.
	QuorumMs float64           `json:"quorum_answered_ms,omitempty"`
	Features []cluster.Feature `json:"features,omitempty"`
	Health   *health           `json:"health,omitempty"`
	// Problems make --check fail, and Warnings do not.
	Problems []string `json:"problems"`
	Warnings []string `json:"warnings"`
	app.Judged

	// outage is a problem that fails the command even without --check, and fix is its remedy.
	outage, fix string
	// unreadLogs are the gaps of Logs. They count only with --check.
	unreadLogs cover.Gaps
	security   []exposure.Report
}

func describeCommand(a *app.App) *cobra.Command {
	var check bool
	var controllers []string
	cmd := &cobra.Command{
		Use:   "describe",
		Short: "Show nodes, quorum, partitions, moves and disks, and check their health",
		Long: "Shows the nodes, the KRaft metadata quorum, the feature levels, under-replicated partitions, running reassignments\n" +
			"and the disks. With --bootstrap-controller it asks a controller, which reports what it knows of the quorum.\n\n" +
			"With --check, the exit code is 0 only if the cluster is healthy. It is 2 if the quorum or a partition has no leader,\n" +
			"a broker is down, a voter is behind, a replica is out of the ISR or lacks its log or records, a disk is offline or\n" +
			"full, a broker does not have the bucket of the cluster, a bucket is damaged or fails, or a mirror is on hold.\n" +
			"It is 2 if only some nodes enforce ACLs, or if a node's certificate is about to expire (a warning comes first).\n" +
			"It is 2 if a broker is unreachable from another, or its disk is much slower than those of the others.\n" +
			"It is also 2 if the metadata of a broker stays behind, or its clock or its defaults for deleting differ from those of\n" +
			"the majority. With backup.enable, it is 2 if the newest whole restore point is older than ten intervals and than five\n" +
			"minutes. Reassignments and warnings, such as that of restore.hold, do not count.\n\n" +
			"Without --check, the same problems are printed, but only two of them give exit code 2: the quorum has no leader, or\n" +
			"no broker answers at the address that it advertises. So a partition without a leader gives exit code 0. What ACLs\n" +
			"hide from the user is only a note.\n\n" +
			"With or without --check, the exit code is 1 if no bootstrap server answers. It is 3 if something could not be read\n" +
			"and nothing gives 2. A controller cannot report the brokers, so --bootstrap-controller never gives 0.",
		Example: "  tidemark cluster describe --check\n  tidemark cluster describe --bootstrap-controller node1:9093,node2:9093",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := describe(cmd.Context(), a, controllers)
			if err != nil {
				return err
			}
			return conclude(a, d, check)
		},
	}
	cmd.Flags().BoolVar(&check, "check", false, "exit with code 2 if the cluster has a problem")
	cmd.Flags().StringSliceVar(&controllers, "bootstrap-controller", nil, "`HOST:PORT` of controllers to ask instead of a broker, comma separated")
	return cmd
}

func describe(ctx context.Context, a *app.App, controllers []string) (*description, error) {
	if len(controllers) > 0 {
		return askControllers(ctx, a, controllers)
	}
	began := time.Now()
	from, err := a.Reader(ctx)
	if err != nil {
		// A controller hangs up at the first question for a broker.
		if time.Since(began) < a.Timeout {
			if d, notOne := askControllers(ctx, a, a.Bootstrap); notOne == nil {
				return d, nil
			}
		}
		return nil, err
	}
	defer from.Close()
	return askBrokers(ctx, a, from)
}

func askBrokers(parent context.Context, a *app.App, from *cluster.Reader) (*description, error) {
	ctx, cancel := a.Request(parent)
	defer cancel()
	nodes, err := from.Nodes(ctx)
	if err != nil {
		return nil, app.Explain(err, "", "describe the cluster")
	}
	d := &description{ClusterID: nodes.ID, Controller: nodes.Controller, Brokers: nodes.Brokers}
	// What the controller answers may take all the time that there is, so it is asked beside the rest.
	var asking sync.WaitGroup
	var quorumErr, unreached error
	var ofMoves, ofUnhealthy, ofReports, ofBackups cover.Gaps
	var reports cluster.BrokerReports
	asking.Go(func() {
		quorumErr = d.readQuorum(ctx, from)
		d.Lagging = from.Lagging(ctx, nodes.IDs(), d.Quorum)
	})
	asking.Go(func() { d.Moves, ofMoves = cover.Seen(readMoves(ctx, from)) })
	asking.Go(func() { reports, ofReports = cover.Seen(from.BrokerReports(ctx, nodes.IDs())) })
	asking.Go(func() { d.Logs, d.unreadLogs = cover.Seen(readTroubledLogs(ctx, from)) })
	asking.Go(func() { d.Backups, ofBackups = cover.Seen(from.Backups(ctx, nodes.IDs())) })
	asking.Go(func() { d.Unhealthy, ofUnhealthy = cover.Seen(from.UnhealthyBrokers(ctx)) })
	asking.Go(func() { unreached = from.Ping(ctx) })
	topics, minISR, gaps := d.readReplication(ctx, from)
	d.Features, _ = from.Features(ctx) // they are shown if the cluster tells
	asking.Go(func() { d.security = from.SecurityReports(ctx) })
	asking.Go(func() { d.readReplacements(ctx, from) })
	d.Health = readHealth(ctx, from, nodes)
	asking.Wait()
	d.Health.noteEphemeral(reports.Ephemeral)
	d.Certificates = cluster.CertificatesIn(d.security)
	d.Strays = reports.Strays
	d.Kept = reports.Kept
	d.Unserved = reports.Unserved
	d.BucketFaults = reports.BucketFaults
	d.Differences = reports.Differences
	d.Shortages = reports.Shortages
	d.Gaps = slices.Concat(gaps, d.Health.gaps, ofMoves, ofBackups)
	if len(ofMoves) == 0 { // else the controller has refused the same request
		d.Gaps = append(d.Gaps, ofUnhealthy...)
	}
	if len(d.Health.gaps) == 0 { // else the same brokers are missing
		d.Gaps = append(d.Gaps, ofReports...)
	}
	if topics != nil {
		d.Partitions = summarize(topics, minISR, d.Moves)
		d.Warnings = thinTopics(topics, len(d.Brokers))
	}
	if unreached != nil && len(nodes.Brokers) > 0 {
		again, cancel := a.Request(parent)
		defer cancel()
		if d.Quorum, err = cluster.QuorumAt(again, from.Seeds()); err == nil {
			d.outage = "the cluster works, but none of its brokers answers at the address that it advertises: " + unreached.Error()
			d.fix = "set advertised.listeners of the brokers to addresses that are reached from here"
			return d, nil
		}
	}
	d.noteQuorum(quorumErr)
	return d, nil
}

func (d *description) readQuorum(ctx context.Context, from kmsg.Requestor) (err error) {
	asked := time.Now()
	if d.Quorum, err = cluster.QuorumAt(ctx, from); err == nil {
		d.QuorumMs = float64(time.Since(asked).Microseconds()) / 1000
	}
	return err
}

// noteQuorum says why the quorum was not read.
func (d *description) noteQuorum(err error) {
	if err == nil || cluster.Unsupported(err) { // clusters with ZooKeeper have none
		return
	}
	if gap := cluster.GapOf("the metadata quorum", err); gap.Cause != cover.Silent && !kerr.IsRetriable(err) {
		d.Gaps = append(d.Gaps, gap)
		return
	}
	d.outage = "no leader of the metadata quorum answers, so the brokers in the list may be down: " + err.Error()
	d.fix = startVoters
}

const startVoters = "start voters until more than half of them run"

func conclude(a *app.App, d *description, check bool) error {
	d.Warnings = slices.Concat(d.Warnings, voterWarnings(d.Quorum), logSentences(d.Logs, false), d.Backups.Warnings(a.ClusterFlags()))
	if check && len(d.Gaps) == 0 { // else the same brokers or topics are missing
		d.Gaps = d.unreadLogs
	}
	d.Moves, d.Strays = append([]cluster.Move{}, d.Moves...), append([]cluster.Strays{}, d.Strays...)
	d.Problems, d.Warnings = d.problems(time.Now().UnixMilli()), append(strayWarnings(d.Strays), d.Warnings...)
	d.noteCertificates(time.Now())
	d.noteUnenforcedACLs()
	verdict := cover.Judge(cover.Of(d, d.Gaps...), func(d *description) bool { return d.outage != "" || check && len(d.Problems) > 0 })
	// The outcome in JSON is that of the check, whether or not the exit code is.
	d.Judged = app.JudgedBy(cover.Judge(cover.Of(d, d.Gaps...), func(d *description) bool { return len(d.Problems) > 0 }))
	end := app.Ending{Verdict: verdict, JSON: d, Text: func() { show(a, *d); showHealth(a, d) }, Finding: d.outage, Fix: d.fix}
	if d.outage == "" {
		end.Finding = strings.Join(d.Problems, "; ")
	}
	end.Listing = !check
	err := a.End(end)
	if app.Code(err) == app.ExitInconclusive && len(d.Gaps.Failures()) == 0 {
		return app.LackingRights(d.Gaps)
	}
	return err
}

func show(a *app.App, d description) {
	a.Printf("cluster %s\n", d.ClusterID)
	if q := d.Quorum; q != nil {
		a.Printf("metadata quorum: leader %d, epoch %d, voters %s, observers %s, high watermark %d, answered in %.1f ms\n",
			q.Leader, q.LeaderEpoch, app.Ints(q.Voters), app.Ints(q.Observers), q.HighWatermark, d.QuorumMs)
		for _, b := range q.Behind(time.Now().UnixMilli()) {
			a.Printf("voter %d does not follow the leader\n", b.Voter)
		}
	}
	for _, f := range d.Features {
		a.Printf("feature %s=%d (up to %d)%s\n", f.Name, f.Level, f.Max, release(f))
	}
	if b := d.Backups; b != nil && !b.Newest.IsZero() {
		a.Printf("newest restore point: %s, %s ago\n", b.Newest.Format(moment.Layout), b.Age())
	} else if b != nil && b.Enabled {
		a.Printf("newest restore point: none is known\n")
	}
	showNodes(a, d)
	if d.Controllers == nil {
		showPartitions(a, d.Partitions, len(d.Unserved))
	}
	if len(d.Moves) > 0 {
		a.Printf("\n")
		showMoves(a, d.Moves, shownPartitions)
	}
}
