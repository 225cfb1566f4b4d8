package config

import (
	"strings"
	"testing"
)

const (
	mereBroker     = "process.roles=broker\nnode.id=2\ncontroller.quorum.voters=1@localhost:9093\n"
	mereController = "process.roles=controller\nlisteners=CONTROLLER://localhost:9093\ncontroller.quorum.voters=1@localhost:9093\n"
)

func TestTheTableSaysWhoseFileCounts(t *testing.T) {
	for _, k := range Broker() {
		reachesController := len(k.fields) > 0 && strings.HasPrefix(k.fields[0].path, "Controller.")
		if k.Whose == 0 || reachesController && k.Whose == OfBroker {
			t.Errorf("%s counts in the file of %q", k.Name, k.Whose)
		}
	}
	for _, k := range Group() {
		for _, limit := range []string{k.Low, k.High} {
			if b, _ := Lookup(ScopeBroker, limit); b.InForce && b.Whose != OfBoth {
				t.Errorf("the controller judges %s by %s, which counts in the file of %q", k.Name, limit, b.Whose)
			}
		}
	}
}

func TestANodeWarnsOfSettingsForAnotherRole(t *testing.T) {
	for line, uselessOn := range map[string]string{
		"delete.topic.enable=false":                   mereBroker,
		"unclean.leader.election.enable=true":         mereBroker,
		"auto.leader.rebalance.enable=false":          mereBroker,
		"delegation.token.max.lifetime.ms=1000":       mereBroker,
		"auto.create.topics.enable=false":             mereController,
		"log.retention.hours=1":                       mereController,
		"offsets.topic.num.partitions=1":              mereController,
		"num.partitions=2":                            "none",
		"durability=replicated":                       "none", // the controller marks new partitions by it
		"group.consumer.max.session.timeout.ms=90000": "none",
		"log.level=DEBUG":                             "none",
		"node.memory.bytes=100000000":                 "none", // which derives settings of brokers
	} {
		for _, file := range []string{mereBroker, mereController, "", mereBroker + "node.settings.shared=true\n"} {
			c, err := load(file + line)
			if err != nil || (len(c.Warnings) > 0) != (file == uselessOn) {
				t.Errorf("%q: %q, %v", file+line, c.Warnings, err)
			}
		}
	}
}

func TestANodeWarnsOfSettingsThatTheClusterOverrules(t *testing.T) {
	for _, tc := range []struct{ file, key, stored, want string }{
		{"min.insync.replicas=2", "min.insync.replicas", "1", "has stored min.insync.replicas=1"},
		{"min.insync.replicas=2", "min.insync.replicas", " 2", ""},
		{"", "min.insync.replicas", "2", ""},
		{"log.retention.hours=1", "log.retention.ms", "1", "log.retention.hours is set but not in force"},
		{"log.retention.hours=1", "log.retention.ms", "3600000", ""},
		{"num.recovery.threads.per.data.dir=2", "num.recovery.threads.per.data.dir", "3", ""}, // Kafka can store it
		{"listener.name.plaintext.ssl.key.password=a", "listener.name.plaintext.ssl.key.password", "b", "has stored another value,"},
	} {
		c, err := load(mereBroker + tc.file)
		got := strings.Join(c.Overruled(Effective(ScopeBroker, c.Static, DynamicLayer("2", values(tc.key, tc.stored)))), "\n")
		if err != nil || !strings.Contains(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("%s under %s=%s: %q, %v", tc.file, tc.key, tc.stored, got, err)
		}
	}
}
