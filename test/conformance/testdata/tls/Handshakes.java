import java.io.FileReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;

/**
 * Each argument is a file with ssl.* settings and a host. Kafka's own factory makes both ends of a connection from it,
 * as between two brokers that demand certificates. This prints one line for each: "verdict ok", or why it fails.
 */
public class Handshakes {
    public static void main(String[] files) {
        for (String file : files) {
            try {
                connect(file);
                System.out.println("verdict ok");
            } catch (Exception e) {
                System.out.println("verdict " + (e + ": " + e.getCause()).replace('\n', ' '));
            }
        }
    }

    static void connect(String file) throws Exception {
        Properties given = new Properties();
        given.load(new FileReader(file, StandardCharsets.UTF_8));
        Map<String, Object> settings = new HashMap<>(new ConfigDef().withClientSslSupport().parse(given));
        settings.put("ssl.client.auth", "required");
        DefaultSslEngineFactory factory = new DefaultSslEngineFactory();
        factory.configure(settings);
        String identification = (String) settings.get("ssl.endpoint.identification.algorithm");
        SSLEngine client = factory.createClientSslEngine(given.getProperty("host"), 1, identification);
        SSLEngine server = factory.createServerSslEngine("localhost", 2);
        client.beginHandshake();
        server.beginHandshake();
        ByteBuffer up = ByteBuffer.allocate(1 << 17);
        ByteBuffer down = ByteBuffer.allocate(1 << 17);
        for (int round = 0; round < 100; round++) {
            if (step(client, down, up) & step(server, up, down)) {
                return;
            }
        }
        throw new IllegalStateException("the handshake does not end");
    }

    /** Returns whether the handshake has ended for this engine. */
    static boolean step(SSLEngine engine, ByteBuffer in, ByteBuffer out) throws Exception {
        engine.wrap(ByteBuffer.allocate(0), out);
        in.flip();
        engine.unwrap(in, ByteBuffer.allocate(1 << 15));
        in.compact();
        for (Runnable task = engine.getDelegatedTask(); task != null; task = engine.getDelegatedTask()) {
            task.run();
        }
        return engine.getHandshakeStatus() == HandshakeStatus.NOT_HANDSHAKING;
    }
}
