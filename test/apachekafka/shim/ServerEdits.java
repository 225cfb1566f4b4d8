package shim;

import java.util.List;
import java.util.Set;
import javassist.CannotCompileException;
import javassist.CtClass;
import javassist.CtField;
import javassist.CtMethod;
import javassist.Modifier;

/** The edits that put Tidemark in the place of Kafka's servers. */
final class ServerEdits {
    /** These methods of a server go to its ServerView. One that the view lacks ends the test at once. */
    private static final Set<String> FORWARDED = Set.of(
        "startup", "shutdown", "awaitShutdown", "isShutdown", "brokerState", "socketServer", "metadataCache",
        "replicaManager", "logManager", "authorizerPlugin", "dataPlaneRequestProcessor", "groupCoordinator",
        "transactionCoordinator", "shareCoordinator", "quotaManagers", "credentialProvider", "tokenCache",
        "lifecycleManager", "groupConfigManager", "controller", "controllerApis", "registrationsPublisher", "metrics",
        "brokerTopicStats", "remoteLogManagerOpt", "logDirFailureChannel", "clientToControllerChannelManager",
        "dataPlaneRequestHandlerPool", "brokerMetadataPublisher");
    private static final String RECONFIGURATION = "kafka.server.DynamicBrokerReconfigurationTest";
    /** These expect the settings of a broker to change. For all others they stay, which is cheaper. */
    private static final List<String> AWAIT_SETTINGS =
        List.of(RECONFIGURATION, "kafka.network.DynamicConnectionQuotaTest", "kafka.server.DynamicConfigChangeTest");

    private ServerEdits() {}

    static void addTo(Edits edits) {
        replaceServers(edits);
        replaceSockets(edits);
        useReleasedVersions(edits);
        replaceMetrics(edits);
        // This test waits for the default number of partitions, which NodeSettings lowers.
        edits.after("kafka.server.AddPartitionsToTxnRequestServerTest", "brokerPropertyOverrides",
            "$1.put(\"transaction.state.log.num.partitions\", \"50\");");
        for (String test : AWAIT_SETTINGS) {
            edits.calls(test, "KafkaBroker.config", "$_ = shim.Node.of($0).currentConfig();");
        }
        edits.body(RECONFIGURATION, "verifyThreads", "throw new shim.NeedsInternals(\"the threads of a broker\");");
    }

    private static void replaceServers(Edits edits) {
        edits.add("kafka.server.BrokerServer", type -> forward(type, "sharedServer(), null", FORWARDED));
        edits.add("kafka.server.ControllerServer", type -> forward(type, "sharedServer(), $0", FORWARDED));
        edits.add("kafka.server.SharedServer", type -> {
            type.addField(CtField.make("public shim.Node shimNode;", type));
            forward(type, "$0, null", Set.of("raftManager", "loader"));
        });
        // A Fake is a subclass, so this one must not be final.
        edits.add("org.apache.kafka.raft.KafkaRaftClient", type -> type.setModifiers(Modifier.PUBLIC));
        edits.before(Edits.TEST_KIT + "KafkaClusterTestKit", "close",
            "if (deleteOnClose) shim.Node.discard(brokers.values(), controllers.values());");
    }

    private static void forward(CtClass type, String viewArguments, Set<String> names) throws CannotCompileException {
        String source = "return ($r) shim.Fake.call(new shim.ServerView(%s), \"%s\", \"%s\", $args, $type);";
        for (CtMethod method : type.getDeclaredMethods()) {
            if (names.contains(method.getName())) {
                method.setBody(source.formatted(viewArguments, type.getSimpleName(), method.getName()));
            }
        }
    }

    private static void replaceSockets(Edits edits) {
        String sockets = Edits.TEST_KIT + "PreboundSocketFactoryManager";
        edits.body(sockets, "getOrCreateSocketFactory", "return shim.Ports.of($0, $1);");
        edits.body(sockets, "getOrCreatePortForListener", "return shim.Ports.of($0, $1).get($2);");
        edits.body(sockets, "swapPortsForListener",
            "{ shim.Ports.of($0, $1).set($3, $5); shim.Ports.of($0, $2).set($3, $4); }");
    }

    /** The tests format with the unreleased metadata.version of the next Kafka, or with one that is too old. */
    private static void useReleasedVersions(Edits edits) {
        edits.before("org.apache.kafka.metadata.storage.Formatter", "setReleaseVersion", """
            if ($1 != null && (!$1.isProduction() || $1.featureLevel() < 30))
                $1 = org.apache.kafka.server.common.MetadataVersion.latestProduction();""");
        edits.body("kafka.server.GroupCoordinatorBaseRequestTest", "isUnstableApiEnabled", "return false;");
    }

    private static void replaceMetrics(Edits edits) {
        edits.body("kafka.utils.TestUtils$", "totalMetricValue", "return shim.MetricsView.total($1, $2);");
        edits.body("kafka.api.EndToEndAuthorizationTest", "getGauge", "return shim.MetricsView.gauge($1);");
        String clients = "kafka.api.QuotaTestClients";
        edits.body(clients, "throttleMetric", "return shim.MetricsView.throttleTime($0, $1);");
        edits.body(clients, "brokerRequestMetricsThrottleTimeMs",
            "return shim.MetricsView.throttledMs(leaderNode, $1);");
    }
}
