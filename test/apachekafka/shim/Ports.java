package shim;

import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.common.test.PreboundSocketFactoryManager;
import org.apache.kafka.server.ServerSocketFactory;

/** The ports of one node, by listener. It takes the place of the sockets that Kafka's test kit binds in advance. */
public final class Ports implements ServerSocketFactory {
    /** A range below that from which Linux takes ports itself. */
    private static final int FIRST = 10_000;
    private static final int COUNT = 22_000;
    private static final Map<PreboundSocketFactoryManager, Map<Integer, Ports>> BY_CLUSTER = new WeakHashMap<>();
    private static int taken;

    private final Map<String, Integer> byListener = new ConcurrentHashMap<>();

    Ports() {}

    public static synchronized Ports of(PreboundSocketFactoryManager cluster, int nodeId) {
        Map<Integer, Ports> byNode = BY_CLUSTER.computeIfAbsent(cluster, absent -> new HashMap<>());
        return byNode.computeIfAbsent(nodeId, absent -> new Ports());
    }

    /** The network is ours alone, and a port comes round again only after a thousand tests. */
    private static synchronized int next() {
        taken++;
        return FIRST + taken % COUNT;
    }

    public int get(String listener) {
        return byListener.computeIfAbsent(listener.toUpperCase(Locale.ROOT), absent -> next());
    }

    public void set(String listener, int port) {
        byListener.put(listener.toUpperCase(Locale.ROOT), port);
    }

    @Override
    public ServerSocketChannel openServerSocket(String listener, InetSocketAddress address, int backlog, int buffer) {
        throw new IllegalStateException("a server of Kafka's own has started");
    }
}
