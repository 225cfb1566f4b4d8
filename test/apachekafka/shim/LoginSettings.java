package shim;

import java.io.IOException;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.security.plain.PlainLoginModule;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;

/** Replaces the Java plug-ins for principals and logins, which Tidemark cannot run, with settings that do the same. */
final class LoginSettings {
    private static final String PROTOCOLS = "listener.security.protocol.map";
    private static final String BUILDER = "principal.builder.class";
    private static final String AUTHORIZER = "authorizer.class.name";
    private static final String OWN_LISTENER = "SHIM";
    private static final String OWN_USER = "shim";
    /** The names that principal builders give only later in a test. */
    private static final Set<String> LATER_USERS = Set.of("ANONYMOUS", "ThrottledPrincipal", "UnboundedPrincipal");
    private static final String SERVER_RULES = "RULE:^O=A server.*$/server/,RULE:^.*CN=super-user$/server/,";
    private static final Map<String, String> RULES_BY_BUILDER = Map.of(
        "kafka.api.SslEndToEndAuthorizationTest$TestPrincipalBuilder", SERVER_RULES + "DEFAULT",
        "kafka.api.SslAdminIntegrationTest$TestPrincipalBuilder",
        SERVER_RULES + "RULE:^.*CN=client$/client/,RULE:^.*$/ANONYMOUS/");

    private final Node node;
    private final Map<String, String> settings;
    private final List<Relay> relays = new ArrayList<>();

    private LoginSettings(Node node, Map<String, String> settings) {
        this.node = node;
        this.settings = settings;
    }

    /** Changes the settings, and returns the relays that it has started for them. */
    static List<Relay> adapt(Node node, Map<String, String> settings) throws IOException, ReflectiveOperationException {
        LoginSettings logins = new LoginSettings(node, settings);
        logins.nameJaasFile();
        logins.replacePlugins();
        if (needsOwnListener(node)) {
            logins.addOwnListener();
        }
        return logins.relays;
    }

    /** Opens a connection that has the rights of another node. */
    static Wire connect(Node node) throws IOException {
        if (needsOwnListener(node)) {
            Wire wire = new Wire(node.ports.get(OWN_LISTENER));
            wire.login(OWN_USER);
            return wire;
        }
        if (node.isBroker()) {
            return new Wire(node.ports.get(node.config.interBrokerListenerName().value()));
        }
        return new Wire(node.controllerPort());
    }

    private static boolean needsOwnListener(Node node) {
        if (node.isBroker()) {
            return node.config.interBrokerSecurityProtocol() != SecurityProtocol.PLAINTEXT;
        }
        return node.hasAuthorizer(); // Tests write ACLs straight into a controller's authorizer.
    }

    private void nameJaasFile() {
        if (settings.getOrDefault(PROTOCOLS, "").contains("SASL")) {
            Lane.current().jaasFile().ifPresent(file -> settings.put("sasl.jaas.file", file.toString()));
        }
    }

    private void replacePlugins() throws IOException, ReflectiveOperationException {
        String builder = settings.getOrDefault(BUILDER, "");
        boolean allPlaintext = !settings.getOrDefault(PROTOCOLS, "").matches(".*:(SASL|SSL).*");
        if (builder.endsWith("ReturningAuthorized")) { // With its authorizer, it allows everything.
            settings.remove(BUILDER);
            settings.remove(AUTHORIZER);
        } else if (RULES_BY_BUILDER.containsKey(builder)) {
            settings.remove(BUILDER);
            settings.put("ssl.principal.mapping.rules", RULES_BY_BUILDER.get(builder));
        } else if (!builder.isEmpty() && allPlaintext) {
            settings.remove(BUILDER);
            logInAsBuilt(Utils.newInstance(builder, KafkaPrincipalBuilder.class));
        }
        // This subclass decides like its parent, and only lets a test hold its calls.
        settings.replace(AUTHORIZER, "kafka.api.SslAdminIntegrationTest$TestableStandardAuthorizer",
            StandardAuthorizer.class.getName());
    }

    /** Turns each listener into one with SASL, on which all log in with the name that the builder gives. */
    private void logInAsBuilt(KafkaPrincipalBuilder builder) throws IOException {
        String protocols = settings.get(PROTOCOLS).replace(":PLAINTEXT", ":SASL_PLAINTEXT");
        boolean controllerIsOpen = Lane.current().nodes.stream()
            .anyMatch(other -> other.isController() && !other.config.originals().containsKey(BUILDER));
        settings.put(PROTOCOLS, controllerIsOpen ? protocols.replace("CONTROLLER:SASL_", "CONTROLLER:") : protocols);
        settings.put("sasl.enabled.mechanisms", "PLAIN");
        settings.put("sasl.mechanism.controller.protocol", "PLAIN");
        for (String listener : node.config.controllerListenerNames()) {
            acceptPlain(listener, userOn(listener, builder), Set.of());
        }
        if (node.isBroker()) {
            usePlainBetweenBrokers(node.config.interBrokerListenerName().value());
            putBehindRelays(builder);
        }
    }

    private void putBehindRelays(KafkaPrincipalBuilder builder) throws IOException {
        List<String> bound = new ArrayList<>();
        List<String> advertised = new ArrayList<>();
        for (String listener : settings.get("listeners").split(",")) {
            String name = listener.split(":")[0];
            if (node.config.controllerListenerNames().contains(name)) {
                bound.add(listener);
                continue;
            }
            int hiddenPort = node.ports.get("behind " + name);
            acceptPlain(name, userOn(name, builder), LATER_USERS);
            advertised.add(listener);
            bound.add(name + "://localhost:" + hiddenPort);
            relays.add(new Relay(node.ports.get(name), hiddenPort, () -> userOn(name, builder)));
        }
        settings.put("listeners", String.join(",", bound));
        if (!advertised.isEmpty()) {
            settings.put("advertised.listeners", String.join(",", advertised));
        }
    }

    private static String userOn(String listener, KafkaPrincipalBuilder builder) {
        return builder.build(new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), listener)).getName();
    }

    /** Adds a listener for the shim's own requests. Brokers use it too, if the test wants Kerberos between them. */
    private void addOwnListener() {
        String listener = "," + OWN_LISTENER + "://localhost:" + node.ports.get(OWN_LISTENER);
        settings.merge("listeners", listener, String::concat);
        settings.put(PROTOCOLS, OWN_LISTENER + ":SASL_PLAINTEXT," + settings.get(PROTOCOLS));
        settings.merge("super.users", "User:" + OWN_USER, (given, own) -> given + ";" + own);
        acceptPlain(OWN_LISTENER, OWN_USER, Set.of());
        if (settings.get("process.roles").equals("controller")) {
            settings.merge("controller.listener.names", "," + OWN_LISTENER, String::concat);
            return;
        }
        settings.computeIfPresent("advertised.listeners", (key, given) -> given + listener);
        boolean hasSasl = node.config.interBrokerSecurityProtocol() != SecurityProtocol.SSL;
        if (hasSasl && node.config.getString("sasl.mechanism.inter.broker.protocol").equals("GSSAPI")) {
            usePlainBetweenBrokers(OWN_LISTENER);
        }
    }

    private void usePlainBetweenBrokers(String listener) {
        settings.remove("security.inter.broker.protocol");
        settings.put("inter.broker.listener.name", listener);
        settings.put("sasl.mechanism.inter.broker.protocol", "PLAIN");
    }

    private void acceptPlain(String listener, String self, Set<String> others) {
        Set<String> users = new TreeSet<>(others);
        users.add(self);
        StringBuilder jaas = new StringBuilder(PlainLoginModule.class.getName());
        jaas.append(" required username=\"%s\" password=\"%s\"".formatted(self, Wire.PASSWORD));
        for (String user : users) {
            jaas.append(" user_%s=\"%s\"".formatted(user, Wire.PASSWORD));
        }
        String prefix = new ListenerName(listener).configPrefix();
        settings.put(prefix + "sasl.enabled.mechanisms", "PLAIN");
        settings.put(prefix + "plain.sasl.jaas.config", jaas + ";");
    }
}
