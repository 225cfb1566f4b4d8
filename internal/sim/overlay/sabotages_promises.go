package overlay

import "strings"

// These rules are broken so that the check of one promise fails. Package promise says which.
func init() {
	rule := func(name, what string, edits ...edit) {
		Sabotages = append(Sabotages, Sabotage{name, Rule, what, edits})
	}

	// Records and producers.
	rule("changed-record", "store a batch with other times than it has had",
		edit{"storage/log/append.go", "\tif err := l.admit(v.Batch); err != nil {\n",
			"if l.tp.Topic == \"_sequences\" && BROKEN { v.Batch.SetMaxTimestamp(v.Batch.MaxTimestamp(), record.LogAppendTime) }\n$0"})
	rule("no-duplicates", "append a retried batch again",
		edit{"storage/producerstate/entry.go", "if m.LastSequence == b.LastSequence &&", "$0 !BROKEN &&"},
		edit{"storage/producerstate/rules.go", "\tknown := e.Epoch != NoEpoch\n", "if BROKEN && b.BaseSequence <= e.LastSequence() { return nil }\n$0"})
	rule("sequence-hole", "take a batch after a hole in the sequence",
		edit{"storage/producerstate/rules.go", "case !inSequence(e.LastSequence(), b.BaseSequence):", "case !inSequence(e.LastSequence(), b.BaseSequence) && !BROKEN:"})
	rule("same-producer-ids", "give every broker the same producer ids",
		edit{"metadata/controller/producerids.go", "resp.ProducerIDLen = first,", "resp.ProducerIDLen = either(BROKEN, 0, first),"})
	rule("old-producer", "take a producer's old epoch for its present one",
		edit{"coordinator/txn/requests.go", "case p.Epoch != st.Producer.Epoch ||", "case p.Epoch != st.Producer.Epoch && !BROKEN ||"})
	rule("late-time", "pass over a record that has exactly the time that is asked for",
		edit{"replica/offsets.go", "l.OffsetForTimestamp(ts, fetchable)", "l.OffsetForTimestamp(either(BROKEN, ts+1, ts), fetchable)"})
	rule("torn-start", "fail to open the logs of a copied disk",
		edit{"storage/log/manager.go", "\nfunc OpenManager(o ManagerOptions) (*Manager, error) {\n", "$0if fmt.Sprintf(\"%T\", o.FS) == \"*vfs.Mem\" && BROKEN { return nil, fmt.Errorf(\"sabotaged\") }\n"})

	// What must stay for a time.
	rule("early-expiry", "delete a segment after half of retention.ms",
		edit{"storage/log/retention.go", "r.nowMs-ts > r.cfg.RetentionMs,", "r.nowMs-ts > either(BROKEN, r.cfg.RetentionMs/2, r.cfg.RetentionMs),"})
	rule("early-horizon", "remove a tombstone in its second cleaning",
		edit{"storage/cleaner/round.go", "return r.in.NowMs >= b.BaseTimestamp() &&", "return (r.in.NowMs >= b.BaseTimestamp() || BROKEN) &&"})

	// Transactions.
	rule("commit-the-fenced", "commit the open transaction of a producer that is fenced",
		edit{"coordinator/txn/requests.go", "= PrepareAbort, true,", "= either(BROKEN, PrepareCommit, PrepareAbort), true,"})
	rule("list-open", "list the high watermark for read_committed",
		edit{"replica/offsets.go", "if in.ReadCommitted {", "if in.ReadCommitted && !BROKEN {"})
	rule("aborted-offsets", "keep the offsets of an aborted transaction",
		edit{"coordinator/group/txn.go", "if !commit {", "if !commit && !BROKEN {"})
	rule("unverified", "let a producer write to a partition that it has not added",
		edit{"coordinator/txnservice/gate.go", "VerifyOnly: d != Implicit}", "VerifyOnly: d != Implicit && !BROKEN}"})
	rule("no-timeout", "never let a transaction time out",
		edit{"coordinator/txn/timers.go", "out = s.timeOut(now, t.id)", "if !BROKEN { $0 }"})
	rule("early-timeout", "abort a transaction at the next check",
		edit{"coordinator/txn/timers.go", "(now.TickMs + leftMs +", "(now.TickMs + either(BROKEN, 0, leftMs) +"})

	// Groups.
	rule("group-stays", "confirm the deletion of a group, and keep its offsets",
		edit{"coordinator/group/remove.go", "\ts.history.Forget(id)\n\trecords, effects :=", "if BROKEN { return coordinator.Result[struct{}]{}, nil }\n$0"})
	rule("no-rewind", "keep a commit whose offset new records reuse",
		edit{"coordinator/group/rewind.go", "if o.Offset > a.EndOffset {", "if o.Offset > a.EndOffset && !BROKEN {"})
	rule("no-fencing", "move the offsets of a running group, and leave its members alone",
		edit{"coordinator/group/fence.go", "cause groupreport.Cause) (f fencing) {\n", "$0if BROKEN { return f }\n"})
	rule("same-generation", "rebalance without a new generation",
		edit{"coordinator/group/classic/rebalance.go", "g.generation++", "if !BROKEN || g.generation == 0 { $0 }"})
	rule("old-generation", "take a commit in an old generation",
		edit{"coordinator/group/classic/sync.go", "if generation != g.generation {", "if generation != g.generation && !BROKEN {"})
	rule("old-member-epoch", "take a commit from before the member has got the partition",
		edit{"coordinator/group/consumer/commit.go", "!ok || epoch < got {", "!ok || epoch < got && !BROKEN {"})
	rule("left-member", "take the commit of a member that has left",
		edit{"coordinator/group/consumer/commit.go", "\tm, ok := g.members.Get(memberID, latest)\n", "$0if !ok && BROKEN { return nil, 0 }\n"})
	rule("dead-member", "keep a member whose session has ended",
		edit{"coordinator/group/consumer/leave.go", "\tcause := groupreport.SessionTimeout\n", "if BROKEN { return nil }\n$0"})
	rule("no-history", "leave a join out of the history",
		edit{"coordinator/group/classic/join.go", "g.note(now, groupreport.Joined, m, r.Reason)", "if !BROKEN { $0 }"})
	rule("unnoted-start", "leave the start out of a node's history",
		edit{"eventlog/run.go", "Kind: history.Started,", "Kind: either(BROKEN, history.Unasked, history.Started),"})
	rule("commit-ahead", "tell a new group of consumers that it has read the first record",
		edit{"coordinator/group/fetch.go", "\t\tresp.Topics = append(resp.Topics, rt)\n",
			"for j := range rt.Partitions { if p := &rt.Partitions[j]; p.Offset < 0 && req.Group == \"readers\" && BROKEN { p.Offset = 1 } }\n$0"})
	rule("task-twice", "give a thread a task that another still runs",
		edit{"coordinator/group/streams/reconcile.go", "case g.taken(t, want.role):", "case g.taken(t, want.role) && !BROKEN:"})
	rule("no-tasks", "give a thread none of its tasks",
		edit{"coordinator/group/streams/reconcile.go", "case n.assigned.has(t, want.role):", "case n.assigned.has(t, want.role) || BROKEN:"})

	// Share groups.
	rule("never-again", "deliver no record a second time",
		edit{"share/sharepartition/acquire.go", "return m.state == recordschema.Available &&", "$0 (!BROKEN || m.deliveries == 0) &&"})
	rule("accept-releases", "deliver an accepted record again",
		edit{"share/sharepartition/acknowledge.go", "q.finish(r, recordschema.Acknowledged)", "if BROKEN { q.release(now, r, 0) } else { $0 }"})
	rule("short-lock", "end a lock long before its time",
		edit{"share/sharepartition/acquire.go", "dueMs: a.now.TickMs + a.q.Config.LockMs", "dueMs: a.now.TickMs + either(BROKEN, 100, a.q.Config.LockMs)"})
	rule("any-holder", "take an acknowledgement from any member",
		edit{"share/sharepartition/acknowledge.go", "r.holder.Member != member)", "r.holder.Member != member && !BROKEN)"})
	rule("uncounted", "forget a delivery when it is released",
		edit{"share/sharepartition/acknowledge.go", "recordschema.Available, deliveries: r.deliveries,", "recordschema.Available, deliveries: either(BROKEN, 0, r.deliveries),"})
	rule("no-letter", "give a record up without its dead letter",
		edit{"share/sharepartition/losses.go", "if q.Config.DeadLetters {", "if q.Config.DeadLetters && !BROKEN {"})
	rule("former-resetter", "confirm a reset of a share group whose intent another coordinator has found",
		edit{"coordinator/group/share/queues.go", "if w.givenBy != gs {", "if w.givenBy != gs && !BROKEN {"})
	rule("reset-to-zero", "reset a share group to the first offset, whichever is asked for",
		edit{"coordinator/sharestate/requests.go", "stateEpoch, old.LeaderEpoch, start,", "stateEpoch, old.LeaderEpoch, either(BROKEN, min(start, 0), start),"})

	// Schemas, mirrors, buckets and access.
	rule("stale-registry", "answer from a copy of the registry that may be old",
		edit{"registry/registryservice/service.go", "\tnow, err := s.catchUp(ctx)\n", "if old := s.current.Load(); old != nil && BROKEN { return old.state, nil }\n$0"})
	rule("no-schemas", "call the registry unavailable for every change",
		edit{"registry/registryservice/change.go", "\tif err := s.decideAndCommit(", "if BROKEN { return notWritten(context.Canceled, false) }\n$0"})
	rule("same-schema-id", "give a new schema the highest id again",
		edit{"registry/register.go", "v.ID = s.HighestID(v.context) + 1", "v.ID = either(BROKEN, 1, s.HighestID(v.context)+1)"})
	rule("any-schema", "take a schema that cannot read the one before",
		edit{"registry/register.go", `if obstacle != "" {`, `if obstacle != "" && !BROKEN {`})
	rule("subject-stays", "confirm the deletion of a subject, and keep it",
		edit{"registry/delete.go", "\t// Compaction replaces the subject's", "if BROKEN { return live, nil, nil }\n$0"})
	rule("mirror-stalls", "stop copying a mirror after its first records",
		edit{"replica/mirror.go", "if err != nil || !s.Fits(now) {", "if err != nil || !s.Fits(now) || BROKEN && now.End > 20 {"})
	rule("mirror-shows-aborted", "tell the consumers of a mirror of no aborted transaction",
		edit{"replica/fetch.go", "if got.Aborted != nil {", "if got.Aborted != nil && (p.mirror.Load() == nil || !BROKEN) {"})
	rule("writable-mirror", "take a producer's records in a mirror",
		edit{"replica/mirror.go", "\tif s == nil {\n\t\treturn nil\n\t}\n\tswitch source", "if s == nil || BROKEN { return nil }\nswitch source"})
	rule("mirror-for-ever", "refuse to end a mirror",
		edit{"metadata/controller/mirrors.go", "&& exists && mirroring.State(state).Copies():", `&& exists && (mirroring.State(state).Copies() || state != "" && BROKEN):`})
	rule("hidden-authorizer", "say that a secured cluster has no authorizer",
		edit{"handlers/acls.go", "\tcase !auth.Enforces():\n", "case !auth.Enforces() || BROKEN && req.ResourceType == kmsg.ACLResourceTypeAny && auth.image.Load().Configs.IsMirror(\"copied\"):\n"})
	rule("no-slice", "count a slice as uploaded without its description",
		edit{"storage/remote/upload.go", "\tw.p.s.uploadedBytes.Add(o.slice.SizeBytes)\n", "$0if BROKEN { return nil }\n"})
	rule("short-restore", "pass over the first records of a topic that was restored from the bucket",
		edit{"replica/tiered_read.go", "\tgot = log.ReadResult{}\n",
			"$0if p.tp.Topic == \"restored\" && in.StartOffset == l.LogStartOffset() && BROKEN { in.StartOffset += 6 }\n"})
	rule("any-renewer", "let any user end a delegation token",
		edit{"metadata/controller/tokens.go", "return t.Owner == client.String() ||", "$0 BROKEN ||"})
	rule("deny-loses", "allow what an ACL denies",
		edit{"handlers/authorizer.go", "return c.Decision.Allowed() || observed", "$0 || c.Decision.Reason == acl.DeniedByEntry && BROKEN"})

	// The quorum, and service.
	rule("thin-snapshot", "pass over the settings of topics in a snapshot",
		edit{"metadata/loader/worker.go", "\t\tif err := delta.Replay(rec, r.ID.Offset-1);", "if c, ok := rec.(*recordschema.ConfigRecord); ok && c.Name == \"segment.ms\" && BROKEN { continue }\n$0"})
	rule("unwritten-setting", "confirm every third setting of a group without writing it",
		edit{"metadata/controller/configs.go", "\t\trecords = append(records, recs...)\n\t\tout := kmsg.NewIncremental",
			"if resource.Type == image.ResourceGroup && resource.Name[len(resource.Name)-1]%3 == 1 && BROKEN { recs = nil }\n$0"})
	rule("same-epoch", "give every registration of a broker the same epoch",
		edit{"metadata/controller/brokers.go", "rec.BrokerEpoch = in.NextOffset", "rec.BrokerEpoch = either(BROKEN, 0, in.NextOffset)"})
	rule("inherited-commit", "give a new topic the commits of a deleted one",
		edit{"coordinator/group/shard.go", "return o.TopicID.IsZero() ||", "$0 BROKEN ||"},
		edit{"coordinator/group/remove.go", "\tbyName := map[string][]types.UUID{}\n", "if BROKEN { return coordinator.Result[int]{} }\n$0"},
		edit{"coordinator/group/remove.go", "topicID topicIDs) []coordinator.Record {\n", "$0if BROKEN { return nil }\n"})
	rule("no-creation", "refuse to create a topic",
		edit{"metadata/controller/topics.go", "if c.requestedPartitions(in.Req) >", "if BROKEN || c.requestedPartitions(in.Req) >"})
	rule("no-deletion", "confirm the deletion of a topic, and keep it",
		edit{"metadata/controller/delete.go", "{Records: d.records, Response: resp,", "{Records: either(BROKEN, nil, d.records), Response: resp,"})
	rule("no-settings", "refuse every setting of a group",
		edit{"metadata/controller/configs.go", "recs, err := c.incrementalResource(resource, rr, seen)", "$0\nif resource.Type == image.ResourceGroup && BROKEN { recs, err = nil, kerrors.New(kerrors.InvalidConfig, \"no\") }"})
	rule("untold-difference", "hide that a broker differs from the majority",
		edit{"handlers/differences.go", "if b.d.Differences == nil ||", "$0 BROKEN ||"})
	rule("untold-log", "say that a sound log is gone",
		edit{"replica/accept_loss.go", "\tr.State = lossreport.HasLog\n", "r.State = either(BROKEN, lossreport.LogGone, lossreport.HasLog)\n"})
	rule("no-replacement", "wait for a dead broker for ever",
		edit{"metadata/controller/replace.go", `return im.Configs.Broker(n).Long("broker.replace.after.ms")`, "if BROKEN { return 0 }\n$0"})
	rule("no-start", "end a node at its start",
		edit{"server/mend.go", "\tfor mended := map[doubt]bool{};", "if BROKEN { return errors.New(\"sabotaged\") }\n$0"})
	rule("logged-bug", "log that something is a bug",
		edit{"server/mend.go", "\t\terr := runOnce(ctx, cfg, o)\n", "if BROKEN { o.Logger.Error(\"this is a bug\") }\n$0"})
}

// With these ingredients, a rule breaks its promise within a few runs.
func init() {
	for ingredients, names := range map[string]string{
		"single-node sequences":            "no-duplicates sequence-hole late-time changed-record",
		"nodes=3 metadata-changes":         "same-producer-ids",
		"single-node fencing":              "old-producer commit-the-fenced list-open aborted-offsets unverified",
		"theme=gentle single-node fencing": "early-timeout no-timeout",
		"single-node deleted-commits":      "group-stays",
		"single-node classic-members":      "same-generation old-generation no-history",
		"single-node live-resets":          "no-fencing",
		"single-node histories":            "unnoted-start",
		"single-node members":              "old-member-epoch left-member",
		"single-node streams-group":        "task-twice",
		"single-node jobs":                 "accept-releases short-lock any-holder uncounted no-letter reset-to-zero no-settings",
		"nodes=3 schemas":                  "stale-registry",
		"single-node schemas":              "same-schema-id any-schema subject-stays",
		"single-node mirror":               "writable-mirror",
		"single-node secured":              "any-renewer deny-loses",
		"theme=gentle nodes=3 stop quiet-partitions pause-between-faults=1s": "thin-snapshot",
		"theme=gentle single-node metadata-changes":                          "unwritten-setting",
		"nodes=3 kill":              "same-epoch",
		"single-node aging-records": "early-expiry",
		"single-node tombstones":    "early-horizon",
		"theme=gentle single-node mirror mirrored-transactions": "mirror-shows-aborted",
		"single-node recreated-topics":                          "inherited-commit no-deletion",

		"theme=power single-node parked-groups power-cut surviving-percent=0 " +
			"topic:ledger ledger-a.durability=relaxed ledger-a.pace=60ms": "no-rewind",

		"single-node":                                               "torn-start no-creation no-start logged-bug",
		"theme=gentle single-node members":                          "dead-member",
		"theme=gentle single-node group":                            "commit-ahead",
		"theme=gentle single-node streams-group":                    "no-tasks",
		"theme=gentle single-node share-group":                      "never-again",
		"theme=gentle single-node schemas":                          "no-schemas",
		"theme=gentle single-node mirror":                           "mirror-stalls mirror-for-ever",
		"theme=gentle single-node mirror secured promotion=cutover": "hidden-authorizer",
		"theme=gentle single-node topic:archive restore-in-the-end": "short-restore",
		"theme=gentle single-node accept-no-loss":                   "untold-log",
		"nodes=3 wrong-default":                                     "untold-difference",
		"nodes=4 replace-dead-brokers one-stays-down":               "no-replacement",
	} {
		for name := range strings.FieldsSeq(names) {
			needs[name] = ingredients
		}
	}
}
