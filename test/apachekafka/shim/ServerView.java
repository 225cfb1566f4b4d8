package shim;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import kafka.server.ControllerServer;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.quota.QuotaFactory.QuotaManagers;
import scala.Option;

/** Stands for BrokerServer, ControllerServer, SharedServer and KafkaApis, and leads to the views of their parts. */
public final class ServerView implements Fake.View {
    private static final int CREDENTIALS_PAUSE_MS = 500;

    private final Node node;
    /** Null if this is the broker of the node. */
    private final ControllerServer controller;

    public ServerView(SharedServer shared, ControllerServer controller)
            throws IOException, ReflectiveOperationException {
        this.node = Node.of(shared);
        this.controller = controller;
    }

    void startup() throws Exception {
        if (controller == null) {
            node.startBroker();
            return;
        }
        node.startController();
        controller.socketServerFirstBoundPortFuture().complete(node.controllerPort());
    }

    void shutdown() throws Exception {
        if (controller == null) {
            node.stopBroker(false);
        } else {
            node.stop(false);
        }
    }

    void shutdown(Duration patience) throws Exception {
        node.stopBroker(patience.isZero());
    }

    void awaitShutdown() throws InterruptedException {
        while (!isShutdown()) {
            Thread.sleep(Node.POLL_MS);
        }
    }

    boolean isShutdown() {
        return controller == null ? !node.brokerUp() : !node.running();
    }

    BrokerState brokerState() {
        return node.brokerUp() && node.running() ? BrokerState.RUNNING : BrokerState.NOT_RUNNING;
    }

    int brokerId() {
        return node.id();
    }

    KafkaConfig config() {
        return node.config;
    }

    ServerView dataPlaneRequestProcessor() {
        return this;
    }

    SocketsView socketServer() {
        return new SocketsView(node);
    }

    QuorumView raftManager() {
        return new QuorumView(node);
    }

    ControllerView controller() {
        return new ControllerView(node);
    }

    ReplicasView replicaManager() {
        return new ReplicasView(node);
    }

    LogsView logManager() {
        return new LogsView(node);
    }

    MetadataView groupCoordinator() {
        return new MetadataView(node);
    }

    MetadataView groupConfigManager() {
        return new MetadataView(node);
    }

    MetadataView lifecycleManager() {
        return new MetadataView(node);
    }

    MetadataView tokenCache() {
        return new MetadataView(node);
    }

    MetadataView loader() {
        return node.running() ? new MetadataView(node) : null;
    }

    MetadataView registrationsPublisher() {
        return new MetadataView(node);
    }

    KRaftMetadataCache metadataCache() throws IOException {
        return new MetadataView(node).cache();
    }

    QuotaManagers quotaManagers() {
        return QuotaView.managers(node);
    }

    QuotaManagers quotas() {
        return quotaManagers();
    }

    Option<Plugin<Authorizer>> authorizerPlugin() {
        if (!node.hasAuthorizer()) {
            return Option.empty();
        }
        Authorizer authorizer = Fake.of(Authorizer.class, new AuthorizerView(node));
        return Option.apply(Plugin.wrapInstance(authorizer, null, "authorizer"));
    }

    boolean isConsumerGroupProtocolEnabled() throws IOException {
        Map<String, Short> features = node.metadata.image().features().finalizedVersions();
        List<String> protocols = node.config.getList("group.coordinator.rebalance.protocols");
        return protocols.contains("consumer") && features.getOrDefault("group.version", (short) 0) > 0;
    }

    CredentialProvider credentialProvider() throws IOException, InterruptedException {
        Thread.sleep(CREDENTIALS_PAUSE_MS); // Tests wait on the object that they get, and ours does not change.
        CredentialProvider provider = new CredentialProvider(ScramMechanism.mechanismNames(), null);
        node.metadata.image().scram().mechanisms().forEach((mechanism, users) ->
            users.forEach((name, data) -> provider.updateCredential(mechanism, name, data.toCredential())));
        return provider;
    }
}
