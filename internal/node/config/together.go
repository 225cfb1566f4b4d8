package config

import (
	"fmt"
	"slices"
)

// rule checks settings that depend on each other, or the limits of a value that comes from several keys.
type rule func(Resolved) error

// rules are those of KafkaConfig.validateValues, GroupCoordinatorConfig and ShareGroupConfig of Apache Kafka 4.4.
var rules = []rule{
	checkLogs, checkCompactionLags, checkCleaner, checkConnections, checkReplication, checkGroups, checkTieredDefaults, checkBackup,
}

// rulesWithoutFile are those that no file can mend if the stored settings alone break them.
var rulesWithoutFile = []rule{checkLogs, checkCompactionLags}

// checkTogether checks the settings with which a server starts.
func checkTogether(r Resolved) error {
	for _, check := range rules {
		if err := check(r); err != nil {
			return err
		}
	}
	return nil
}

// checkChange refuses a change at run time for a conflict that it brings. One that was there before may have been
// accepted by a node with another file, and must not stand in the way of all other changes.
func checkChange(by []rule, before, after Resolved) error {
	for _, check := range by {
		err := check(after)
		if err == nil {
			continue
		}
		if old := check(before); old == nil || old.Error() != err.Error() {
			return err
		}
	}
	return nil
}

// refuse returns an *Error about a key, with its value in force.
func (r Resolved) refuse(key, format string, args ...any) *Error {
	return &Error{Key: key, Value: r.String(key), Reason: fmt.Sprintf(format, args...)}
}

func checkLogs(r Resolved) error {
	topic := Effective(ScopeTopic, r.layers...)
	if ms := topic.Long("retention.ms"); ms != -1 && ms < 1 {
		_, from, _ := r.fromBroker("retention.ms")
		return r.refuse(from, "must be -1 (no limit) or at least 1")
	}
	return nil
}

func checkCompactionLags(r Resolved) error {
	topic := Effective(ScopeTopic, r.layers...)
	if low, high := topic.Long("min.compaction.lag.ms"), topic.Long("max.compaction.lag.ms"); low > high {
		return r.refuse("log.cleaner.min.compaction.lag.ms", "is more than log.cleaner.max.compaction.lag.ms, which is %d", high)
	}
	return nil
}

func checkCleaner(r Resolved) error {
	if threads := r.Long("log.cleaner.threads"); threads > 0 && r.Long("log.cleaner.dedupe.buffer.size")/threads <= 1<<20 {
		return r.refuse("log.cleaner.dedupe.buffer.size", "must be more than 1 MiB for each of log.cleaner.threads (%d)", threads)
	}
	return nil
}

func checkConnections(r Resolved) error {
	if r.Int("max.connections.per.ip") == 0 && r.String("max.connections.per.ip.overrides") == "" {
		return r.refuse("max.connections.per.ip", "is 0 and max.connections.per.ip.overrides is empty: nobody could connect")
	}
	if queued := r.Long("queued.max.request.bytes"); queued > 0 && queued < r.Long("socket.request.max.bytes") {
		return r.refuse("queued.max.request.bytes", "is less than socket.request.max.bytes, which is %d: the largest request could never be read", r.Long("socket.request.max.bytes"))
	}
	if idle := r.Long("connections.max.idle.ms"); idle >= 0 && r.Long("connection.failed.authentication.delay.ms") >= idle {
		return r.refuse("connections.max.idle.ms", "must be more than connection.failed.authentication.delay.ms, which is %d", r.Long("connection.failed.authentication.delay.ms"))
	}
	return nil
}

func checkReplication(r Resolved) error {
	for _, p := range []struct{ low, high, why string }{
		{"replica.fetch.wait.max.ms", "replica.socket.timeout.ms", "every fetch that waits would time out"},
		{"replica.fetch.wait.max.ms", "replica.lag.time.max.ms", "followers would leave and join the in-sync replicas all the time"},
	} {
		if r.Long(p.low) > r.Long(p.high) {
			return r.refuse(p.low, "is more than %s, which is %d: %s", p.high, r.Long(p.high), p.why)
		}
	}
	return nil
}

// checkGroups checks the defaults for groups against the same limits as the settings of a
// single group.
func checkGroups(r Resolved) error {
	if !slices.Contains(r.List("group.coordinator.rebalance.protocols"), "classic") {
		return r.refuse("group.coordinator.rebalance.protocols", "must contain classic")
	}
	for _, k := range groupTable.keys {
		if len(k.Synonyms) == 0 {
			continue
		}
		if reason := k.outside(r.Long(k.Synonyms[0]), r); reason != "" {
			return r.refuse(k.Synonyms[0], "%s", reason)
		}
	}
	for _, kind := range groupKinds {
		beat, session := "group."+kind+".heartbeat.interval.ms", "group."+kind+".session.timeout.ms"
		if r.Long(beat) >= r.Long(session) {
			return r.refuse(session, "must be more than %s, which is %d", beat, r.Long(beat))
		}
	}
	if r.Long("group.share.max.share.sessions") < r.Long("group.share.max.size") {
		return r.refuse("group.share.max.share.sessions", "is less than group.share.max.size, which is %d", r.Long("group.share.max.size"))
	}
	return nil
}
