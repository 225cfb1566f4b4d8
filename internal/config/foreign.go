package config

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
)

// ignored lists settings that a configuration file for Kafka may have, and that have no
// meaning here. The server logs a warning for each and starts anyway. A name that ends
// with a dot stands for all settings that begin with it.
var ignored = []struct{ name, reason string }{
	{"advertised.host.name", "removed in Kafka 3.0: set advertised.listeners"},
	{"advertised.port", "removed in Kafka 3.0: set advertised.listeners"},
	{"allow.everyone.if.no.acl.found", "belongs to an authorizer, and ACLs are not served yet"},
	{"auto.include.jmx.reporter", "removed in Kafka 4.0"},
	{"broker.id.generation.enable", "removed in Kafka 4.0: set node.id"},
	{"confluent.", "belongs to Confluent Server"},
	{"control.plane.listener.name", "removed in Kafka 4.0: set controller.listener.names"},
	{"controller.performance.always.log.threshold.ms", "internal: the controller reports slow events by metrics"},
	{"controller.performance.sample.period.ms", "internal: the controller reports slow events by metrics"},
	{"delegation.token.master.key", "removed in Kafka 4.0: set delegation.token.secret.key"},
	{"eligible.leader.replicas.enable", "a feature level since Kafka 4.0: eligible.leader.replicas.version"},
	{"group.consumer.regex.refresh.interval.ms", "internal: regular expressions are resolved again every 10 minutes, as by default in Kafka"},
	{"group.coordinator.new.enable", "removed in Kafka 4.0"},
	{"group.share.initialize.retry.interval.ms", "internal: waits for share groups"},
	{"group.share.persister.class.name", "internal: names a Java class"},
	{"host.name", "removed in Kafka 3.0: set listeners"},
	{"inter.broker.protocol.version", "removed in Kafka 4.0: the feature metadata.version replaces it"},
	{"internal.metadata.delete.delay.millis", "internal: for Kafka's own tests"},
	{"internal.metadata.log.segment.bytes", "internal: for Kafka's own tests"},
	{"internal.metadata.max.batch.size.in.bytes", "internal: for Kafka's own tests"},
	{"log.message.downconversion.enable", "removed in Kafka 4.0"},
	{"log.message.format.version", "removed in Kafka 4.0"},
	{"log.message.timestamp.difference.max.ms", "removed in Kafka 4.0: set log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms"},
	{"offsets.commit.required.acks", "removed in Kafka 4.0"},
	{"password.encoder.", "removed in Kafka 4.0, with ZooKeeper"},
	{"port", "removed in Kafka 3.0: set listeners"},
	{"producer.id.expiration.check.interval.ms", "internal: expired producers are removed every 10 minutes, as by default in Kafka"},
	{"quota.consumer.default", "removed in Kafka 3.0: quotas are set with kafka-configs"},
	{"quota.producer.default", "removed in Kafka 3.0: quotas are set with kafka-configs"},
	{"remote.log.index.file.cache.ttl.ms", "internal: waits for tiered storage"},
	{"remote.log.manager.task.retry.backoff.max.ms", "internal: waits for tiered storage"},
	{"remote.log.manager.task.retry.backoff.ms", "internal: waits for tiered storage"},
	{"remote.log.manager.task.retry.jitter", "internal: waits for tiered storage"},
	{"reserved.broker.max.id", "removed in Kafka 4.0"},
	{"server.max.startup.time.ms", "internal: start-up is bounded by initial.broker.registration.timeout.ms"},
	{"share.coordinator.cold.partition.snapshot.interval.ms", "internal: waits for share groups"},
	{"share.coordinator.state.topic.prune.interval.ms", "internal: waits for share groups"},
	{"super.users", "belongs to an authorizer, and ACLs are not served yet"},
	{"unstable.api.versions.enable", "internal: unstable versions are never advertised"},
	{"unstable.feature.versions.enable", "internal: unstable feature levels are never offered"},
	{"zookeeper.", "removed in Kafka 4.0: the controllers keep the metadata"},
}

// whyIgnored returns why an unknown setting is ignored, or "" if it has to be refused.
//
// Only settings in the configuration file are ignored. The file may have been written for
// Kafka, which accepts any name for the sake of plug-ins. But a name that looks like a
// known one is a typing error and is refused. The environment and the flags are written
// for this server, so every unknown name there is a mistake.
func (l *loader) whyIgnored(key string) string {
	if !l.values[key].inFile {
		return ""
	}
	for _, o := range ignored {
		if key == o.name || strings.HasSuffix(o.name, ".") && strings.HasPrefix(key, o.name) {
			return o.reason
		}
	}
	if e := unknown(ScopeBroker, key); e.Nearest == "" && ownerOf(ScopeBroker, key) == "" {
		return "neither Kafka nor Tidemark has such a setting"
	}
	return ""
}

// defaultControllerListener is the name of the controller's listener if nobody names one.
const defaultControllerListener = "CONTROLLER"

// alone reports whether the settings name no controller except this node. If they do name
// others, this node belongs to a larger cluster.
func (l *loader) alone() bool {
	if !l.hasRole("controller") {
		return false
	}
	voters, err := ParseVoters(l.values["controller.quorum.voters"].value)
	return err == nil && len(voters) <= 1 && !slices.ContainsFunc(SplitList(l.values["controller.quorum.bootstrap.servers"].value), l.isOther)
}

func (l *loader) hasRole(role string) bool {
	return l.unset("process.roles") || slices.Contains(SplitList(l.values["process.roles"].value), role)
}

// isOther reports whether HOST:PORT is not a controller listener of this node.
func (l *loader) isOther(address string) bool {
	host, port, err := splitHostPort(address)
	if err != nil {
		return true
	}
	names := SplitList(cmp.Or(l.values["controller.listener.names"].value, defaultControllerListener))
	for _, key := range []string{"listeners", "advertised.listeners"} {
		for _, listener := range SplitList(l.values[key].value) {
			name, own, ownPort, err := parseListener(listener)
			isController := slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
			if err == nil && isController && ownPort == port && l.sameHost(own, host) {
				return false
			}
		}
	}
	return true
}

// sameHost reports whether host is the address that a listener of this node is bound to.
func (l *loader) sameHost(bound, host string) bool {
	everywhere := bound == "" || bound == "0.0.0.0" || bound == "::"
	return strings.EqualFold(bound, host) || everywhere && strings.EqualFold(host, l.hostName) || (everywhere || loopback(bound)) && loopback(host)
}

func loopback(host string) bool {
	a, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && a.IsLoopback()
}
