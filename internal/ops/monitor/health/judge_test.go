package health

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/extension/backupreport"
	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/memoryreport"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
	"github.com/tidemark-io/tidemark/internal/extension/strayreport"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/logstate"
)

var now = time.Unix(1_800_000_000, 0)

const day = 24 * time.Hour

// site is a healthy cluster that a test then breaks. Every node is a broker and a voter, and has every partition.
type site struct {
	Input
	minISR int
}

func newSite(nodes int32) *site {
	s := &cluster.Status{At: now, HealthRead: true, Quorum: &cluster.Quorum{Leader: nodes, HighWatermark: 10}}
	var ids []int32
	for id := int32(1); id <= nodes; id++ {
		b := cluster.Broker{ID: id, Host: "h", Port: id}
		ids, s.Brokers = append(ids, id), append(s.Brokers, b)
		s.AllBrokers = append(s.AllBrokers, cluster.KnownBroker{Broker: b, State: cluster.BrokerUp})
		s.Dirs = append(s.Dirs, cluster.Dir{Broker: id, Path: "/data", Total: 1000, Usable: 500})
		s.Quorum.Replicas = append(s.Quorum.Replicas, cluster.QuorumReplica{ID: id, LogEnd: 10, LastFetchMs: now.UnixMilli(), LastCaughtUpMs: now.UnixMilli()})
	}
	s.Quorum.Voters = ids
	s.Topics = []cluster.Topic{{Name: "__consumer_offsets", Internal: true}, {Name: "orders"}}
	for i, partitions := range []int32{50, 3} {
		for n := range partitions {
			s.Topics[i].Partitions = append(s.Topics[i].Partitions, cluster.Partition{ID: n, Leader: nodes, Replicas: ids, ISR: ids})
		}
	}
	return &site{Input: Input{Status: s}, minISR: 2}
}

func (s *site) judge() []Finding {
	s.Replication = cluster.ReplicationOf(s.Topics, map[string]int{"orders": s.minISR, "__consumer_offsets": 1}, s.Moves)
	return Judge(s.Input)
}

func (s *site) leaveISR(id int32) {
	for _, t := range s.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if p.ISR = cluster.Without(p.ISR, []int32{id}); len(p.ISR) == 0 {
				p.Leader = -1
			}
		}
	}
}

func (s *site) stopFetching(id int32) {
	r := &s.Quorum.Replicas[id-1]
	r.LastFetchMs, r.LastCaughtUpMs = now.Add(-3*time.Minute).UnixMilli(), now.Add(-3*time.Minute).UnixMilli()
}

func (s *site) kill(id int32) {
	s.AllBrokers[id-1].State = cluster.BrokerDown
	s.leaveISR(id)
	s.stopFetching(id)
}

func (s *site) report(id int32, kind replicahealth.Problem, avoided bool) {
	problem := replicahealth.Standing{Problem: kind, WaitMs: 800, UnreachableFrom: []int32{3}}.String()
	s.Unhealthy = append(s.Unhealthy, cluster.UnhealthyBroker{Broker: id, Kind: kind, Avoided: avoided, Problem: problem, Fix: "fix it"})
}

func (s *site) unserve(id int32, partitions int32, hasLog bool) {
	for n := range partitions {
		s.Unserved = append(s.Unserved, cluster.UnservedReplica{
			Broker: id, Unserved: strayreport.Unserved{Topic: "__consumer_offsets", Partition: n, HasLog: hasLog, Cause: "no room"},
		})
	}
}

func (s *site) certificate(node int32, life, left time.Duration) {
	c := exposure.Certificate{Listeners: []string{"SSL"}, NotBefore: now.Add(left - life), NotAfter: now.Add(left)}
	s.Security = append(s.Security, exposure.Report{Node: node, ACLs: exposure.ACLsOff, Certificates: []exposure.Certificate{c}})
}

func (s *site) log(condition logstate.Condition, mirror *mirroring.Report) {
	s.Logs = append(s.Logs, cluster.TroubledLog{Topic: "orders", State: logstate.State{Condition: condition, Text: "has trouble", Fix: "fix it"}, Mirror: mirror})
}

// incidents lists each finding as "kind/subject", with "?" if it does not fail the check. says are facts in their text.
var incidents = []struct {
	name       string
	happen     func(*site)
	want, says string
}{
	{"nothing", func(*site) {}, "", ""},
	{"a reassignment", func(s *site) {
		p := &s.Topics[1].Partitions[0]
		p.Replicas = append(slices.Clone(p.Replicas), 4)
		s.Moves = []cluster.Move{{Topic: "orders", Adding: []int32{4}}}
	}, "", ""},
	{"a dead broker", func(s *site) { s.kill(1) }, "broker_down/broker 1", "(3 min)|2 of 3 brokers|53 partitions|All still accept|2 of 3 voters|h:1"},
	{"a former broker that is still registered", func(s *site) {
		s.AllBrokers = append(s.AllBrokers, cluster.KnownBroker{Broker: cluster.Broker{ID: 4}, State: cluster.BrokerDown})
		s.Roles = map[int32][]string{4: {"controller"}}
	}, "broker_down/broker 4", "controller only|tidemark cluster unregister 4"},
	{"a former broker that still has replicas", func(s *site) {
		s.AllBrokers[0].State, s.Roles = cluster.BrokerDown, map[int32][]string{1: {"controller"}}
		s.leaveISR(1)
	}, "broker_down/broker 1", "controller only|process.roles|53 partitions"},
	{"a former controller that is still a voter", func(s *site) {
		s.Roles = map[int32][]string{1: {"broker"}}
		s.stopFetching(1)
	}, "voter_lagging/controller 1", "broker only|tidemark cluster voters remove 1"},
	{"a dead broker, and min ISR 3", func(s *site) { s.kill(1); s.minISR = 3 }, "under_min_isr/cluster broker_down/broker 1", "topic orders|3 refuse|Start broker 1"},
	{"two dead brokers", func(s *site) { s.kill(1); s.kill(2) }, "under_min_isr/cluster broker_down/broker 1 broker_down/broker 2", "1 of 3 brokers"},
	{"a lost quorum", func(s *site) {
		s.kill(1)
		s.AllBrokers[2].State, s.NoQuorum = cluster.BrokerUnreachable, errors.New("timeout")
	}, "quorum_lost/cluster", "1 of 3 brokers|Broker 1 is down|Broker 3 is unreachable|Reads and writes fail on 53 partitions"},
	{"a lost quorum, and a dead follower in every ISR", func(s *site) {
		s.AllBrokers[0].State, s.NoQuorum = cluster.BrokerUnreachable, errors.New("timeout")
	}, "quorum_lost/cluster", "Writes are blocked on 53 partitions"},
	{"a quorum that is lost to a hung disk", func(s *site) {
		s.NoQuorum = errors.New("timeout")
		s.report(1, replicahealth.HungDisk, false)
	}, "quorum_lost/cluster disk_hung/broker 1", "Broker 1 has a hung disk.|Check or replace that disk"},
	{"a shared advertised address", func(s *site) { s.Brokers[2].Port = 1 }, "broker_unreachable/broker 1", "Brokers 1 and 3 advertise the same address, h:1"},
	{"an address of another cluster", func(s *site) { s.Misrouted = s.Brokers[1:2] }, "broker_unreachable/broker 2", "Another broker or cluster answers at h:2"},
	{"a full follower", func(s *site) { s.report(1, replicahealth.FullDisk, false) }, "disk_full/broker 1", "blocked on 3 partitions of topic orders while broker 1"},
	{"a hung follower", func(s *site) { s.report(1, replicahealth.HungDisk, false) }, "disk_hung/broker 1", "blocked on 53 partitions"},
	{"one of two disks is hung", func(s *site) {
		s.Dirs = append(s.Dirs, cluster.Dir{Broker: 1, Path: "/more"})
		s.report(1, replicahealth.HungDisk, false)
	}, "disk_hung/broker 1", "any partition of that disk"},
	{"one of two disks is full", func(s *site) {
		s.Dirs = append(s.Dirs, cluster.Dir{Broker: 1, Path: "/more", Total: 1000, Sizes: map[cluster.TopicPartition]int64{{Topic: "orders"}: 1}})
		s.report(1, replicahealth.FullDisk, false)
	}, "disk_full/broker 1", "blocked on 1 partition of"},
	{"a wrong advertised address", func(s *site) { s.Unreachable, s.SeedAnswers = errors.New("refused"), true }, "cluster_unreachable/cluster", "advertised.listeners"},
	{"a slow voter", func(s *site) {
		s.report(2, replicahealth.SlowDisk, true)
		s.leaveISR(2)
		s.stopFetching(2)
		s.Lagging = []cluster.LaggingBroker{{Broker: 2, MissingRecords: 57}}
	}, "disk_slow/broker 2", "53 partitions|57 records|2 of 3 voters"},
	{"a slow disk that nothing outranks", func(s *site) { s.report(2, replicahealth.SlowDisk, false) }, "disk_slow/broker 2?", ""},
	{"a hung disk that got its broker fenced", func(s *site) { s.kill(1); s.report(1, replicahealth.HungDisk, true) }, "disk_hung/broker 1", "is down|2 of 3 brokers"},
	{"a full disk that got its broker fenced", func(s *site) { s.kill(1); s.report(1, replicahealth.FullDisk, false) }, "disk_full/broker 1", "has a full disk|2 of 3 brokers"},
	{"a firewall", func(s *site) { s.report(1, replicahealth.Unreachable, true) }, "broker_unreachable/broker 1", "from broker 3"},
	{"replicas that do not fit", func(s *site) { s.unserve(1, 50, false); s.leaveISR(1) }, "replicas_offline/broker 1", "50 replicas|49 more|53 partitions"},
	{"a full disk with its replicas", func(s *site) {
		s.Dirs[0].Usable = 1
		s.report(1, replicahealth.FullDisk, false)
		s.unserve(1, 50, false)
		s.leaveISR(1)
	}, "disk_full/broker 1", "50 replicas|no room"},
	{"a disk that fills", func(s *site) { s.Dirs[0].Usable = 99 }, "disk_filling/broker 1?", "/data"},
	{"an offline disk", func(s *site) { s.Dirs[0].Err = errors.New("storage error"); s.leaveISR(1) }, "disk_offline/broker 1", "53 partitions"},
	{"a follower that lags", func(s *site) { s.leaveISR(2) }, "under_replicated/cluster", "Broker 2 is out of sync|orders and __consumer_offsets"},
	{"a dead broker hides no other", func(s *site) { s.kill(1); s.leaveISR(2); s.minISR = 1 }, "broker_down/broker 1 under_replicated/cluster", "Broker 2 is out of sync"},
	{"a voter that lags", func(s *site) { s.stopFetching(1) }, "voter_lagging/controller 1", "3m"},
	{"stale metadata", func(s *site) { s.Lagging = []cluster.LaggingBroker{{Broker: 2, MissingRecords: 57}} }, "metadata_lagging/broker 2", "57"},
	{"a missing segment", func(s *site) { s.unserve(3, 1, true) }, "records_missing/broker 3", "__consumer_offsets/0|Consumers cannot"},
	{"records that only a follower has", func(s *site) {
		s.Kept = []cluster.KeptRecords{{Broker: 1, Kept: strayreport.Kept{Topic: "orders", Leader: 3, From: 5, End: 8}}}
	}, "records_missing/cluster", "5 to 7|--unclean"},
	{"a loss comes first", func(s *site) {
		s.kill(1)
		s.certificate(1, 365*day, 2*time.Hour)
		s.Losses = []Loss{{now.Add(-time.Hour), "an unclean election"}}
	}, "records_lost/cluster broker_down/broker 1 certificate_expiring/cluster", "unclean election|history acknowledge"},
	{"certificates that expire together", func(s *site) { s.certificate(1, 730*day, 29*day); s.certificate(2, 730*day, 20*day) }, "certificate_expiring/cluster?", "node 1|node 2"},
	{"an expired certificate", func(s *site) { s.certificate(1, 730*day, -time.Second) }, "certificate_expired/cluster", "cert renew"},
	{"ACLs on one node", func(s *site) {
		s.Security = []exposure.Report{{Node: 1, ACLs: exposure.ACLsEnforced}, {Node: 2, ACLs: exposure.ACLsOff}}
	}, "acls_not_enforced/cluster", "node 2"},
	{"logins without ACLs", func(s *site) {
		s.Security = []exposure.Report{{Node: 1, ACLs: "observe", Transition: exposure.Closed, Listeners: []exposure.Listener{{Login: true}}}}
	}, "acls_disabled/cluster?", "authorizer.mode=enforce"},
	{"little memory", func(s *site) {
		s.Shortages = []cluster.MemoryShortage{{Broker: 2, Shortage: memoryreport.Shortage{UsedBytes: 80, MaxBytes: 100, Uses: []memoryreport.Use{{Name: "groups", SizeBytes: 70, Refusals: 1}}}}}
	}, "memory_low/broker 2", "group delete"},
	{"no memory", func(s *site) {
		s.Shortages = []cluster.MemoryShortage{{Broker: 2, Shortage: memoryreport.Shortage{UsedBytes: 99, MaxBytes: 100, Uses: []memoryreport.Use{{Name: "groups", Refusals: 1}}}}}
	}, "memory_exhausted/broker 2", ""},
	{"another default and another clock", func(s *site) {
		s.Differences = []cluster.Difference{
			{Broker: 1, Difference: strayreport.Difference{Setting: "log.retention.ms", Value: "1", Majority: "-1"}},
			{Broker: 1, Difference: strayreport.Difference{Setting: strayreport.Clock, Value: "2027-01-08T00:00:00Z"}},
		}
	}, "config_mismatch/broker 1", "log.retention.ms|-1|2027-01-08|same value|clocks"},
	{"holds of retention", func(s *site) {
		s.Flags = " -b k:1"
		s.Differences = []cluster.Difference{
			{Broker: 1, Difference: strayreport.Difference{Hold: strayreport.MissingConfig, Setting: "log.retention.hours", Value: "-1", Release: "log.retention.ms=7"}},
			{Broker: 2, Difference: strayreport.Difference{Hold: strayreport.MissingConfig, Setting: "log.retention.hours", Value: "-1", Release: "log.retention.ms=7"}},
			{Broker: 2, Difference: strayreport.Difference{Hold: strayreport.ClockJump, JumpMs: 7_200_000, Release: "clock.jump.accepted.ms=9"}},
			{Broker: 2, Difference: strayreport.Difference{Hold: strayreport.BucketInUse, Setting: "remote.log.conflicts"}},
		}
	}, "retention_held/cluster", "log.retention.hours=-1|brokers 1|older than 7 ms|--cluster log.retention.ms=7 -b k:1|--cluster clock.jump.accepted.ms=9|unset --cluster remote.log.conflicts"},
	{"a wrong bucket", func(s *site) {
		s.BucketFaults = []cluster.BucketFault{{Broker: 1, BucketFault: strayreport.BucketFault{Wrong: true, Cause: "no marker"}}}
	}, "bucket_unavailable/cluster", "no marker"},
	{"a bypassed bucket", func(s *site) {
		s.PackFaults = []cluster.PackFault{{Broker: 1, PackFault: strayreport.PackFault{Cause: "it is full"}}}
	}, "bucket_bypassed/cluster", "replicate directly|it is full"},
	{"a pack that was missing", func(s *site) {
		s.PackFaults = []cluster.PackFault{{Broker: 1, PackFault: strayreport.PackFault{Resumed: true, Cause: "it is missing"}}}
	}, "bucket_bypassed/cluster?", "has resumed|it is missing"},
	{"a store that fails", func(s *site) {
		s.log(logstate.Unavailable, nil)
		s.BucketFaults = []cluster.BucketFault{{Broker: 1, BucketFault: strayreport.BucketFault{Cause: "timeout"}}}
	}, "tiered_reads_failing/cluster", "orders/0|timeout"},
	{"uploads that wait", func(s *site) { s.log(logstate.Whole, nil) }, "tiered_uploads_late/cluster?", "orders/0"},
	{"a held mirror", func(s *site) { s.log(logstate.Held, &mirroring.Report{}) }, "mirror_held/cluster", "orders/0"},
	{"a mirror that is cut off", func(s *site) { s.log(logstate.Copying, &mirroring.Report{}) }, "mirror_disconnected/cluster?", "orders/0"},
	{"a restore point at its limit", func(s *site) {
		s.Backups = &cluster.Backups{Newest: now, AgeMs: 9, AgeLimitMs: 9, Failure: "an election"}
	}, "", ""},
	{"an old restore point", func(s *site) { s.Backups = &cluster.Backups{Newest: now, AgeMs: 660_000, Failure: "no room"} }, "restore_point_overdue/cluster", "11 min|no room"},
	{"a long first upload", func(s *site) {
		s.Backups = &cluster.Backups{AgeMs: 1, Left: backupreport.Left{SizeBytes: 1, TimeMs: 660_000}}
	}, "restore_point_overdue/cluster", "11 min"},
	{"a first attempt that fails", func(s *site) { s.Backups = &cluster.Backups{AgeLimitMs: 9, Failure: "no room"} }, "restore_point_overdue/cluster?", "no room"},
	{"nobody takes restore points", func(s *site) { s.Backups = &cluster.Backups{Refusal: "runs an earlier release"} }, "restore_point_overdue/cluster", "earlier release"},
	{"a backlog and a hold", func(s *site) {
		s.Backups, s.Flags = &cluster.Backups{Held: true, Backlog: backupreport.Backlog{AgeMs: 1, Failure: "access denied"}}, " -b k:1"
	}, "restore_point_backlog/cluster? restore_hold/cluster?", `denied|"tidemark config unset --cluster restore.hold -b k:1"`},
	{"an unwise setup", func(s *site) {
		s.Ephemeral, s.Strays = []cluster.EphemeralDir{{Broker: 1}}, []cluster.Strays{{Broker: 2, Count: 1}}
		s.Quorum.Voters = []int32{2, 3}
		s.Topics[0].Partitions[0] = cluster.Partition{Leader: 3, Replicas: []int32{3}, ISR: []int32{3}}
	}, "ephemeral_storage/broker 1? low_replication_factor/cluster? two_voters/cluster? stray_logs/broker 2?", "change plan grow"},
	{"a topic with one replica", func(s *site) {
		s.Topics = append(s.Topics, cluster.Topic{Name: "lonely", Partitions: []cluster.Partition{{Leader: 3, Replicas: []int32{3}, ISR: []int32{3}}}})
	}, "low_replication_factor/cluster?", "lonely|change plan grow"},
}

func brief(findings []Finding) string {
	var all []string
	for _, f := range findings {
		all = append(all, fmt.Sprint(f.Kind, "/", f.Subject, map[bool]string{false: "?"}[f.FailsCheck]))
	}
	return strings.Join(all, " ")
}

func TestIncidents(t *testing.T) {
	for _, c := range incidents {
		s := newSite(3)
		c.happen(s)
		got := s.judge()
		if brief(got) != c.want {
			t.Errorf("%s: got %q, want %q", c.name, brief(got), c.want)
		}
		for fact := range strings.SplitSeq(c.says, "|") {
			if !strings.Contains(fmt.Sprint(got), fact) {
				t.Errorf("%s: it does not say %q: %v", c.name, fact, got)
			}
		}
	}
}

func TestWritesAreSaidToWorkOnlyIfThatIsProved(t *testing.T) {
	for name, c := range map[string]struct {
		happen           func(*site)
		accepts, blocked bool
	}{
		"nothing else":                {func(*site) {}, true, false},
		"the missing replica is full": {func(s *site) { s.report(1, replicahealth.FullDisk, false) }, true, false},
		"a slow in-sync replica":      {func(s *site) { s.report(2, replicahealth.SlowDisk, false) }, true, false},
		"a full in-sync replica":      {func(s *site) { s.report(2, replicahealth.FullDisk, false) }, false, true},
		"a hung in-sync replica":      {func(s *site) { s.report(2, replicahealth.HungDisk, false) }, false, true},
		"a cut-off leader":            {func(s *site) { s.report(3, replicahealth.Unreachable, true) }, false, false},
		"a silent in-sync replica":    {func(s *site) { s.AllBrokers[1].State = cluster.BrokerUnreachable }, false, false},
		"no health reports":           {func(s *site) { s.HealthRead = false }, false, false},
		"the full replica has yet to leave one ISR": {func(s *site) {
			s.report(1, replicahealth.FullDisk, false)
			s.Topics[1].Partitions[0].ISR = []int32{1, 2, 3}
		}, false, true},
		"an unreported full replica has left every ISR": {func(s *site) { s.Dirs[0].Usable = 0 }, true, false},
		"an unreported full replica has yet to leave one ISR": {func(s *site) {
			s.Dirs[0].Usable = 0
			s.Topics[1].Partitions[0] = cluster.Partition{Leader: 3, Replicas: []int32{1, 3}, ISR: []int32{1, 3}}
		}, false, false},
		"a silent replica has yet to leave one ISR": {func(s *site) {
			s.AllBrokers[0].State = cluster.BrokerUnreachable
			s.Topics[1].Partitions[0].ISR = []int32{1, 2, 3}
		}, false, false},
		"another broker blocks another partition": {func(s *site) {
			s.Topics[1].Partitions[0] = cluster.Partition{Leader: 3, Replicas: []int32{3, 4}, ISR: []int32{3, 4}}
			s.report(4, replicahealth.Unreachable, true)
			s.Unhealthy[0].CannotReach = []int32{3}
		}, false, true},
		"another partition is below min ISR": {func(s *site) { s.Topics[1].Partitions[0].ISR = []int32{3} }, false, true},
		"another partition is offline": {func(s *site) {
			s.kill(1)
			s.Topics[1].Partitions[0] = cluster.Partition{Leader: -1, Replicas: []int32{1}}
		}, false, true},
	} {
		s := newSite(3)
		s.leaveISR(1)
		c.happen(s)
		got := s.judge()
		blocked := slices.ContainsFunc(got, func(f Finding) bool { return f.BlocksWrites })
		if strings.Contains(fmt.Sprint(got), "still accept") != c.accepts || blocked != c.blocked {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestACutOffReplicaInTheISRIsCritical(t *testing.T) {
	for _, fetches := range []bool{true, false} {
		s := newSite(3)
		s.leaveISR(1)
		s.Topics[1].Partitions[0].ISR = []int32{1, 2, 3}
		if s.report(1, replicahealth.Unreachable, true); !fetches {
			s.Unhealthy[0].CannotReach = []int32{2, 3}
		}
		f := s.judge()[0]
		if f.BlocksWrites == fetches || (f.Severity == finding.Critical) == fetches ||
			strings.Contains(f.Impact, "blocked on 1 partition") == fetches || strings.Contains(f.Impact, "still accept") != fetches {
			t.Errorf("fetches=%v: %s %v", fetches, f.Severity, f)
		}
	}
}

func TestOneHungDiskOfTwoEitherBlocksWritesOrDoesNot(t *testing.T) {
	for hung, want := range map[string]string{"": "any partition of that disk", "/data": "All still accept", "/more": "blocked on 1 partition"} {
		s := newSite(3)
		s.leaveISR(1)
		s.Topics[1].Partitions[0].ISR = []int32{1, 2, 3}
		s.Dirs = append(s.Dirs, cluster.Dir{Broker: 1, Path: "/more", Sizes: map[cluster.TopicPartition]int64{{Topic: "orders"}: 1}})
		s.report(1, replicahealth.HungDisk, true)
		for i := range s.Dirs {
			s.Dirs[i].Hung = s.Dirs[i].Broker == 1 && s.Dirs[i].Path == hung
		}
		if got := s.judge()[0].Impact; !strings.Contains(got, want) || strings.Contains(got, "blocked") == strings.Contains(got, "still accept") {
			t.Errorf("%q hangs: %s", hung, got)
		}
	}
}

func TestASingleNodeIsHealthy(t *testing.T) {
	if got := newSite(1).judge(); len(got) > 0 {
		t.Error(got)
	}
}

func TestACertificateIsJudgedByThePartOfItsLifeThatIsLeft(t *testing.T) {
	const due, urgent = "certificate_expiring/cluster?", "certificate_expiring/cluster"
	for _, c := range []struct {
		life, left time.Duration
		want       string
	}{
		{730 * day, 31 * day, ""}, {730 * day, 29 * day, due}, {730 * day, 2 * day, urgent}, {90 * day, 15 * day, ""},
		{day, 4 * time.Hour, ""}, {day, 2 * time.Hour, due}, {time.Hour, 15 * time.Minute, ""}, {time.Hour, time.Minute, urgent},
	} {
		s := newSite(1)
		if s.certificate(1, c.life, c.left); brief(s.judge()) != c.want {
			t.Errorf("%v of %v are left: %v", c.left, c.life, s.judge())
		}
	}
}

func TestOfflinePartitionsNameTheirRemedy(t *testing.T) {
	for _, c := range []struct {
		replicas, elr []int32
		says          string
		mayAcceptLoss bool
	}{
		{[]int32{1, 2}, nil, "logs say why", true},
		{[]int32{1, 3, 4}, []int32{3}, "start broker 3, which has all", true},
		{[]int32{1, 4, 3}, nil, "Start brokers 3 and 4", true},
		{[]int32{3}, nil, "Start broker 3", false},
		{[]int32{1}, nil, "log of broker 1", false},
	} {
		s := newSite(4)
		s.AllBrokers[2].State, s.AllBrokers[3].State = cluster.BrokerDown, cluster.BrokerDown
		for n := range int32(2) {
			s.Topics[1].Partitions[n] = cluster.Partition{ID: n, Leader: -1, Replicas: c.replicas, ELR: c.elr}
		}
		f := s.judge()[0]
		if text := f.String(); f.Kind != finding.PartitionsOffline || len(f.Details) != 1 || !strings.Contains(text, c.says) ||
			!strings.Contains(text, "orders/0 and 1 more") || strings.Contains(text, "accept-loss --topic orders") != c.mayAcceptLoss {
			t.Errorf("%+v: %v", c, f)
		}
	}
}

// Incidents are combined at random. Grouping may hide a symptom behind its cause, but never turn the check green.
func TestAnyCombinationOfIncidents(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, mustFail := newSite(3), false
		backups := false
		for _, i := range rapid.SliceOfNDistinct(rapid.IntRange(0, len(incidents)-1), 1, 6, rapid.ID).Draw(t, "incidents") {
			alone := newSite(3)
			if incidents[i].happen(alone); alone.Backups != nil && backups || len(alone.Quorum.Voters) == 2 {
				continue // it would undo another
			}
			backups = backups || alone.Backups != nil
			mustFail = mustFail || Fails(alone.judge())
			incidents[i].happen(s)
		}
		got := s.judge()
		if mustFail && !Fails(got) {
			t.Fatalf("the check passes: %v", got)
		}
		if diff := cmp.Diff(got, s.judge()); diff != "" {
			t.Fatalf("a second judgement differs:\n%s", diff)
		}
		seen := map[string]bool{}
		for i, f := range got {
			key := fmt.Sprint(f.Kind, f.Subject)
			if seen[key] || f.Summary == "" || len(f.Details) > maxDetails+1 || len(f.Kind.Spec().Alerts) == 0 || strings.Contains(f.String(), "%!") {
				t.Fatalf("%+v among %s", f, brief(got))
			}
			if seen[key] = true; i > 0 && f.Severity.Rank() > got[i-1].Severity.Rank() || f.Severity == finding.Critical && !f.FailsCheck {
				t.Fatalf("severity of %+v among %s", f, brief(got))
			}
		}
	})
}

func TestABrokerThatIsDownDoesNotLowerTheAdvisedReplicas(t *testing.T) {
	s := newSite(3)
	s.kill(1)
	s.Brokers = s.Brokers[1:]
	s.Topics = append(s.Topics, cluster.Topic{Name: "lonely", Partitions: []cluster.Partition{{Leader: 3, Replicas: []int32{3}, ISR: []int32{3}}}})
	found := s.judge()
	i := slices.IndexFunc(found, func(f Finding) bool { return f.Kind == finding.LowReplicationFactor })
	if i < 0 || strings.Contains(found[i].Action, "--to") {
		t.Errorf("got %v, want the advice to grow to three replicas", found)
	}
}
