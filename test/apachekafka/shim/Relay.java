package shim;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.ByteBuffer;
import java.util.function.Supplier;
import org.apache.kafka.common.protocol.ApiKeys;

/** Passes connections on to a SASL listener, and logs in for the clients that do not do it themselves. */
final class Relay implements Closeable {
    private interface Work {
        void run() throws IOException;
    }

    private final ServerSocket server;
    private final int targetPort;
    private final Supplier<String> user;

    Relay(int port, int targetPort, Supplier<String> user) throws IOException {
        this.targetPort = targetPort;
        this.user = user;
        server = new ServerSocket(port, 0, InetAddress.getLoopbackAddress());
        spawn(this::accept);
    }

    private void accept() throws IOException {
        while (true) {
            Wire client = new Wire(server.accept());
            spawn(() -> serve(client));
        }
    }

    private void serve(Wire client) throws IOException {
        try (client; Wire node = new Wire(targetPort)) {
            ByteBuffer request = client.read();
            if (request.getShort(0) == ApiKeys.API_VERSIONS.id) {
                node.write(request);
                client.write(node.read());
                request = client.read();
            }
            if (request.getShort(0) != ApiKeys.SASL_HANDSHAKE.id) {
                node.login(user.get());
            }
            node.write(request);
            spawn(() -> node.copyTo(client));
            client.copyTo(node);
        }
    }

    private static void spawn(Work work) {
        Runnable untilClosed = () -> {
            try {
                work.run();
            } catch (IOException closed) {
                // This is how each of these threads ends.
            }
        };
        new Thread(untilClosed, "shim-relay").start();
    }

    @Override
    public void close() throws IOException {
        server.close();
    }
}
