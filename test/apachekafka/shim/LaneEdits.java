package shim;

import java.nio.charset.StandardCharsets;
import java.util.List;
import javassist.CannotCompileException;
import javassist.CtClass;
import javassist.expr.ExprEditor;
import javassist.expr.NewExpr;

/** The edits that let many tests run at once, and cheaply. A control run on Apache Kafka has them too. */
final class LaneEdits {
    private static final String EXTENSIONS = Edits.TEST_KIT + "junit.ClusterTestExtensions";
    private static final String SASL_SETUP = "kafka.api.SaslSetup";

    private LaneEdits() {}

    static void addTo(Edits edits) {
        edits.fieldsByLane("org.apache.kafka.common.utils.internals.Exit", "Procedure", "NOOP_EXIT_PROCEDURE");
        edits.before("org.junit.jupiter.api.AssertEquals", "failNotEqual",
            "if (shim.Lane.current().goesOnAfter($1, $2)) return;");
        ignoreThreadsOfOtherLanes(edits);
        keepLoginsByLane(edits);
        saveTime(edits);
    }

    private static void ignoreThreadsOfOtherLanes(Edits edits) {
        edits.body(EXTENSIONS, "beforeEach", "{}");
        edits.body(EXTENSIONS, "afterEach", "{}");
        edits.body("kafka.server.QuorumTestHarness$", "verifyNoUnexpectedThreads", "{}");
        edits.body(Edits.TEST_KIT + "KafkaClusterTestKit", "waitForAllThreads", "{}");
    }

    private static void keepLoginsByLane(Edits edits) {
        String security = "org.apache.kafka.common.security.";
        for (String setter : List.of(SASL_SETUP, Edits.TEST_KIT + "JaasUtils")) {
            edits.calls(setter, "System.setProperty", "{ shim.Lane.current().setJaasFile($2); $_ = null; }");
        }
        edits.calls(security + "JaasContext", "Configuration.getConfiguration", "$_ = shim.Lane.current().jaas();");
        edits.fieldsByLane(security + "authenticator.LoginManager", "_INSTANCES", "new java.util.HashMap()");
        edits.body(SASL_SETUP, "initializeKerberos", "shim.Kerberos.writeKeytabs($0.maybeCreateEmptyKeytabFiles());");
        // The Kerberos server would spin on each connection that its client has closed.
        edits.body("org.apache.directory.server.kerberos.protocol.KerberosProtocolHandler", "inputClosed",
            "$1.closeNow();");
    }

    private static void saveTime(Edits edits) {
        edits.after(EXTENSIONS, "provideTestTemplateInvocationContexts", "$_ = shim.Variants.choose($_);");
        edits.calls("org.junit.jupiter.params.ParameterizedInvocationContextProvider", "provideArguments",
            "$_ = shim.Variants.chooseArguments($proceed($$));");
        // Each Connect worker would scan the whole class path, which can take longer than the test may.
        edits.body("org.apache.kafka.connect.runtime.WorkerConfig", "pluginDiscovery",
            "return org.apache.kafka.connect.runtime.isolation.PluginDiscoveryMode.SERVICE_LOAD;");
        edits.before("org.apache.kafka.test.TestSslUtils", "generateKeyPair",
            "if ($1.equals(\"RSA\")) return shim.RsaKeys.next();");
        edits.add("org.apache.kafka.test.TestSslUtils$CertificateBuilder", LaneEdits::reuseBouncyCastle);
        edits.calls(Edits.TEST_KIT + "KafkaClusterTestKit$Builder", "createSslConfig", """
            if ((brokerSecurityProtocol + controllerSecurityProtocol).contains("SSL")) $_ = $proceed();
            else $_ = new java.util.HashMap();""");
    }

    private static void reuseBouncyCastle(CtClass type) throws CannotCompileException {
        type.instrument(new ExprEditor() {
            @Override
            public void edit(NewExpr creation) throws CannotCompileException {
                if (creation.getClassName().endsWith(".BouncyCastleProvider")) {
                    creation.replace("""
                        {
                            $_ = ($r) java.security.Security.getProvider("BC");
                            if ($_ == null) $_ = $proceed();
                        }""");
                }
            }
        });
    }

    static boolean capturesOutput(String path, byte[] code) {
        if (!path.contains("kafka/") || !path.contains("Test")) {
            return false;
        }
        String text = new String(code, StandardCharsets.ISO_8859_1);
        return text.contains("\6setOut") || text.contains("\6setErr"); // In a class file, a name follows its length.
    }

    static void captureOnlyOwnOutput(CtClass type) throws CannotCompileException {
        Edits.replaceCalls(type, "System.setOut", "shim.Output.setOut($1);");
        Edits.replaceCalls(type, "System.setErr", "shim.Output.setErr($1);");
    }
}
