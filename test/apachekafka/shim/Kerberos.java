package shim;

import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import org.apache.kafka.security.minikdc.MiniKdc;
import scala.Tuple2;

/** One Kerberos server for all lanes, because a JVM has only one krb5.conf. */
public final class Kerberos {
    private static Kerberos running;

    private final Path dir = Files.createTempDirectory("kdc");
    private final Path serverKeytab = dir.resolve("server.keytab");
    private final Path clientKeytab = dir.resolve("client.keytab");
    private final MiniKdc kdc = new MiniKdc(MiniKdc.createConfig(), dir.toFile());

    private Kerberos() throws Exception {
        kdc.start();
        kdc.createPrincipal(serverKeytab.toFile(), List.of("kafka/localhost"));
        kdc.createPrincipal(clientKeytab.toFile(), List.of("client", "client2"));
    }

    public static synchronized void writeKeytabs(Tuple2<File, File> serverAndClient) throws Exception {
        if (running == null) {
            running = new Kerberos();
        }
        Files.copy(running.serverKeytab, serverAndClient._1().toPath(), StandardCopyOption.REPLACE_EXISTING);
        Files.copy(running.clientKeytab, serverAndClient._2().toPath(), StandardCopyOption.REPLACE_EXISTING);
    }
}
