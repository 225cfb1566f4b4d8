package shim;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.apache.kafka.common.config.types.Password;

/** Turns the settings that a test has made for Kafka into those of a process. LoginSettings does the rest. */
final class NodeSettings {
    private static final String VOTERS = "controller.quorum.voters";
    private static final Set<String> LOOPBACK = Set.of("localhost", "127.0.0.1");
    /** Some tests give these to a broker. Kafka ignores them there, and Tidemark refuses them on purpose. */
    private static final Set<String> OF_TOPICS =
        Set.of("retention.bytes", "file.delete.delay.ms", "remote.log.copy.disable", "remote.log.delete.on.disable");
    /** These assert the epochs and intervals that follow from Kafka's fixed intervals. Ours adapt to the load. */
    private static final Set<String> WITH_FIXED_INTERVALS =
        Set.of("kafka.server.ConsumerGroupHeartbeatRequestTest", "kafka.server.ConsumerProtocolMigrationTest");

    private final Node node;
    private final boolean withBroker;
    private final Map<String, String> settings = new TreeMap<>();

    private NodeSettings(Node node, boolean withBroker) {
        this.node = node;
        this.withBroker = withBroker;
    }

    static Map<String, String> of(Node node, boolean withBroker) throws IOException {
        NodeSettings made = new NodeSettings(node, withBroker);
        made.copy();
        made.setAddresses();
        made.setStorage();
        return made.settings;
    }

    private void copy() {
        node.config.originals().forEach((key, value) -> {
            if (value != null && !OF_TOPICS.contains(key)) {
                settings.put(key, text(value));
            }
        });
        if (!withBroker) {
            settings.put("process.roles", "controller");
        }
        settings.putIfAbsent("broker.session.timeout.ms", "9000"); // Kafka's default; ours is short for a busy machine.
        settings.putIfAbsent("default.replication.factor", "1"); // Kafka's too; ours depend on the number of brokers.
        settings.putIfAbsent("min.insync.replicas", "1");
        if (WITH_FIXED_INTERVALS.contains(Lane.current().className)) {
            settings.putIfAbsent("group.consumer.heartbeat.interval.ms", "5000");
            settings.putIfAbsent("group.consumer.assignment.interval.ms", "1000");
        }
    }

    private void setAddresses() {
        settings.computeIfPresent("listeners", (key, listeners) -> withPorts(listeners));
        settings.computeIfPresent("advertised.listeners", (key, listeners) -> withPorts(listeners));
        if (settings.getOrDefault(VOTERS, "").endsWith(":0")) {
            settings.put(VOTERS, onlyVoter());
        }
        settings.put("admin.listener", "127.0.0.1:" + node.admin.port());
        settings.put("admin.console", "none");
        settings.put("admin.metrics.login", "false");
    }

    private void setStorage() throws IOException {
        if (!settings.containsKey("log.dir")) {
            settings.putIfAbsent("log.dirs", node.config.metadataLogDir());
        }
        settings.put("log.dir.reserve.bytes", "0");
        for (String topic : List.of("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")) {
            settings.putIfAbsent(topic + ".num.partitions", "5"); // 50 only cost time.
        }
        if ("".equals(settings.get("group.share.persister.class.name"))) { // Kafka then needs no replicas.
            settings.put("share.coordinator.state.topic.replication.factor", "1");
            settings.put("share.coordinator.state.topic.min.isr", "1");
        }
        if ("true".equals(settings.get("remote.log.storage.system.enable"))) {
            Path bucket = Path.of("bucket-" + node.shared.clusterId()).toAbsolutePath();
            Files.createDirectories(bucket);
            settings.put("remote.log.storage.url", "file://" + bucket);
        }
    }

    private String onlyVoter() {
        if (node.isController()) {
            return node.id() + "@localhost:" + node.controllerPort();
        }
        Map<Integer, InetSocketAddress> voters = node.shared.controllerQuorumVotersFuture().join();
        int id = Collections.min(voters.keySet());
        return id + "@localhost:" + voters.get(id).getPort();
    }

    /** The listeners of this process, with a real port for each 0, or null if it has none of them. */
    private String withPorts(String listeners) {
        List<String> kept = new ArrayList<>();
        for (String listener : listeners.split(",")) {
            String[] parts = listener.strip().split("://|:(?=-?\\d+$)");
            String name = parts[0];
            String host = parts[1].isEmpty() ? "localhost" : parts[1];
            int port = Integer.parseInt(parts[2]);
            if (!LOOPBACK.contains(host)) {
                throw new IllegalArgumentException(listener + " is off loopback, so the test belongs in skipped.tsv");
            }
            if (port > 0) {
                node.ports.set(name, port);
            }
            if (withBroker || node.config.controllerListenerNames().contains(name)) {
                kept.add(name + "://" + host + ":" + node.ports.get(name));
            }
        }
        return kept.isEmpty() ? null : String.join(",", kept);
    }

    private static String text(Object value) {
        if (value instanceof Password password) {
            return password.value();
        }
        if (value instanceof Class<?> type) {
            return type.getName();
        }
        if (value instanceof Collection<?> list) {
            return list.stream().map(NodeSettings::text).collect(Collectors.joining(","));
        }
        return value.toString();
    }
}
