package shim;

import java.io.IOException;
import java.net.InetAddress;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.utils.Utils;
import scala.Option;

/** Stands for SocketServer and its ConnectionQuotas. All clients have the same address. */
record SocketsView(Node node) implements Fake.View {
    KafkaConfig config() {
        return node.config;
    }

    int boundPort(ListenerName listener) {
        return node.ports.get(listener.value());
    }

    int connectionCount(InetAddress address) {
        return node.admin.sum("tidemark_connections").orElseThrow().intValue();
    }

    SocketsView connectionQuotas() {
        return this;
    }

    int maxConnectionsPerIpForIp(InetAddress address) throws IOException {
        return node.currentConfig().getInt("max.connections.per.ip");
    }

    Option<Integer> maxConnectionsPerIpOverrideForIp(InetAddress address) throws IOException {
        String overrides = node.currentConfig().getString("max.connections.per.ip.overrides");
        String limit = Utils.parseMap(overrides, ":", ",").get(address.getHostName());
        return Option.apply(limit).map(Integer::valueOf);
    }
}
