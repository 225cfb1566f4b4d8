package shim;

import java.io.IOException;
import java.io.OutputStream;
import java.lang.reflect.Field;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.TimeUnit;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.KafkaBroker;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;

/** One Tidemark process, on the settings and the formatted directories that a test has made for Kafka. */
public final class Node {
    private static final Duration START_LIMIT = Duration.ofSeconds(90);
    private static final int STOP_LIMIT_SECONDS = 60;
    static final int POLL_MS = 60;

    static final class StartRefused extends RuntimeException {
        private static final long serialVersionUID = 1;

        StartRefused(String log) {
            super(log.substring(log.lastIndexOf("\ntidemark") + 1));
        }
    }

    final SharedServer shared;
    final KafkaConfig config;
    final Ports ports;
    final AdminPort admin;
    final MetadataLog metadata;
    private final Path logFile;
    private final Path settingsFile;
    private final List<Relay> relays = new ArrayList<>();
    private volatile Process process;
    private volatile boolean brokerUp;
    private volatile boolean started;
    private volatile boolean hasServed;
    private volatile boolean endedByItself;
    private volatile boolean discarded;

    private Node(SharedServer shared) throws IOException {
        this.shared = shared;
        config = shared.brokerConfig();
        ports = shared.socketFactory() instanceof Ports given ? given : new Ports();
        admin = new AdminPort(ports.get("http admin"));
        metadata = new MetadataLog(Path.of(config.metadataLogDir(), "__cluster_metadata-0"), admin);
        logFile = Files.createTempFile("node-", ".log");
        settingsFile = Files.createTempFile("node-", ".properties");
    }

    static Node of(SharedServer shared) throws IOException, ReflectiveOperationException {
        Field field = SharedServer.class.getField("shimNode"); // ServerEdits has added it.
        synchronized (shared) {
            if (field.get(shared) == null) {
                Node node = new Node(shared);
                field.set(shared, node);
                Lane.current().nodes.add(node);
            }
            return (Node) field.get(shared);
        }
    }

    public static Node of(KafkaBroker broker) throws IOException, ReflectiveOperationException {
        return of(((BrokerServer) broker).sharedServer());
    }

    /** Ends a cluster whose data is about to be deleted. */
    public static void discard(Collection<BrokerServer> brokers, Collection<ControllerServer> controllers)
            throws IOException, ReflectiveOperationException {
        for (BrokerServer broker : brokers) {
            of(broker).discard();
        }
        for (ControllerServer controller : controllers) {
            of(controller.sharedServer()).discard();
        }
    }

    void discard() throws IOException {
        discarded = true;
        stop(true);
    }

    int id() {
        return config.nodeId();
    }

    boolean isBroker() {
        return config.getList("process.roles").contains("broker");
    }

    boolean isController() {
        return config.getList("process.roles").contains("controller");
    }

    boolean hasAuthorizer() {
        return !config.getString("authorizer.class.name").isEmpty();
    }

    int controllerPort() {
        return ports.get(config.controllerListenerNames().get(0));
    }

    boolean started() {
        return started;
    }

    boolean brokerUp() {
        return brokerUp;
    }

    boolean running() {
        Process current = process;
        return current != null && current.isAlive();
    }

    private boolean exited() {
        Process current = process;
        return current != null && !current.isAlive();
    }

    boolean crashed() throws IOException {
        String log = log();
        return endedByItself || log.contains("\ngoroutine ") || log.contains("panic");
    }

    void startBroker() throws Exception {
        synchronized (this) {
            if (!brokerUp) {
                stop(false); // A combined node may have gone on as a mere controller.
            }
            launch(true);
        }
        await("/readyz");
    }

    /** A controller cannot wait until it is ready, because the rest of its quorum may start later. */
    void startController() throws Exception {
        launch(isBroker());
        await("/healthz");
    }

    private synchronized void launch(boolean withBroker) throws Exception {
        if (discarded || process != null) {
            return;
        }
        boolean hasRunHere = Files.exists(Path.of(config.metadataLogDir(), "node-record"));
        if (isController() && !hasRunHere) {
            storeDirectoryId();
        }
        Map<String, String> settings = NodeSettings.of(this, withBroker);
        relays.addAll(LoginSettings.adapt(this, settings));
        Properties file = new Properties();
        file.putAll(settings);
        store(file, settingsFile);
        ProcessBuilder command = new ProcessBuilder(Options.BINARY, "server", "--config", settingsFile.toString());
        command.environment().clear();
        command.environment().put("GOMAXPROCS", "1"); // Dozens of nodes share the processors.
        command.environment().put("GOGC", "200");
        command.redirectErrorStream(true);
        command.redirectOutput(ProcessBuilder.Redirect.appendTo(logFile.toFile()));
        process = command.start();
        brokerUp = withBroker;
        started = true;
        hasServed = false;
    }

    /** The test kit gives a controller its directory id in memory, and may have formatted it with another one. */
    private void storeDirectoryId() throws IOException {
        String dir = config.metadataLogDir();
        Properties given = shared.metaPropsEnsemble().logDirProps().get(dir).toProperties();
        store(given, Path.of(dir, "meta.properties"));
    }

    private static void store(Properties properties, Path file) throws IOException {
        try (OutputStream out = Files.newOutputStream(file)) {
            properties.store(out, null);
        }
    }

    private void await(String route) throws IOException, InterruptedException {
        Instant end = Instant.now().plus(START_LIMIT);
        while (!discarded && admin.get(route).isEmpty()) {
            for (Node node : Lane.current().nodes) { // This node may be waiting for one that has given up.
                if (node.exited()) {
                    node.hasServed = false; // A controller answers /healthz before it may refuse its directories.
                    node.stop(true);
                    throw new StartRefused(node.log());
                }
            }
            if (process == null) {
                throw new StartRefused(log());
            }
            if (Instant.now().isAfter(end)) {
                throw new IllegalStateException("node " + id() + " did not get ready");
            }
            Thread.sleep(POLL_MS);
        }
        hasServed = true;
    }

    /** Kafka's tests stop the broker of a combined node, and expect its controller to go on. */
    synchronized void stopBroker(boolean kill) throws Exception {
        if (!brokerUp) {
            return;
        }
        stop(kill);
        if (isController()) {
            launch(false);
        }
    }

    synchronized void stop(boolean kill) throws IOException {
        endedByItself |= hasServed && exited();
        brokerUp = false;
        Process ending = process;
        process = null;
        if (ending == null) {
            return;
        }
        if (!kill) {
            ending.destroy();
            ending.onExit().completeOnTimeout(ending, STOP_LIMIT_SECONDS, TimeUnit.SECONDS).join();
        }
        ending.destroyForcibly().onExit().join();
        for (Relay relay : relays) {
            relay.close();
        }
        relays.clear();
    }

    /** Sends a request with the rights of another node. */
    <T extends AbstractResponse> T ask(AbstractRequest.Builder<?> request, Class<T> response) throws IOException {
        try (Wire wire = LoginSettings.connect(this)) {
            return response.cast(wire.ask(request));
        }
    }

    /** The settings of the test, with the changes at run time that this node has applied. */
    public KafkaConfig currentConfig() throws IOException {
        Properties settings = new Properties();
        settings.putAll(config.originals());
        for (String name : List.of("", String.valueOf(id()))) {
            ConfigResource resource = new ConfigResource(ConfigResource.Type.BROKER, name);
            settings.putAll(metadata.image().configs().configProperties(resource));
        }
        return settings.equals(config.originals()) ? config : KafkaConfig.fromProps(settings, false);
    }

    private String log() throws IOException {
        return new String(Files.readAllBytes(logFile), StandardCharsets.UTF_8);
    }

    String settingsAndLog() throws IOException {
        return "== node " + id() + "\n" + Files.readString(settingsFile) + log();
    }

    void deleteSettingsAndLog() throws IOException {
        Files.delete(settingsFile);
        Files.delete(logFile);
    }
}
