package shim;

import java.io.IOException;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.common.metrics.Quota;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.image.ClientQuotaImage;
import org.apache.kafka.server.quota.ClientQuotaManager;
import org.apache.kafka.server.quota.ClientRequestQuotaManager;
import org.apache.kafka.server.quota.ControllerMutationQuotaManager;
import org.apache.kafka.server.quota.QuotaFactory.QuotaManagers;
import org.apache.kafka.server.quota.ReplicationQuotaManager;

/** Stands for the manager of one quota. Tests ask it whether a change has reached the node. */
record QuotaView(Node node, String key) implements Fake.View {
    static QuotaManagers managers(Node node) {
        return new QuotaManagers(
            Fake.of(ClientQuotaManager.class, new QuotaView(node, "consumer_byte_rate")),
            Fake.of(ClientQuotaManager.class, new QuotaView(node, "producer_byte_rate")),
            Fake.of(ClientRequestQuotaManager.class, new QuotaView(node, "request_percentage")),
            Fake.of(ControllerMutationQuotaManager.class, new QuotaView(node, "controller_mutation_rate")),
            replication(node, "leader.replication.throttled.rate"),
            replication(node, "follower.replication.throttled.rate"),
            replication(node, "replica.alter.log.dirs.io.max.bytes.per.second"),
            Optional.empty());
    }

    private static ReplicationQuotaManager replication(Node node, String key) {
        return Fake.of(ReplicationQuotaManager.class, new QuotaView(node, key));
    }

    long upperBound() throws IOException {
        return Long.parseLong(node.currentConfig().originals().getOrDefault(key, Long.MAX_VALUE).toString());
    }

    Quota quota(KafkaPrincipal user, String clientId) throws IOException {
        return quota(user.getName(), clientId);
    }

    Quota quota(String user, String clientId) throws IOException {
        Map<ClientQuotaEntity, ClientQuotaImage> stored = node.metadata.image().clientQuotas().entities();
        for (Map<String, String> ofUser : byPrecedence(ClientQuotaEntity.USER, user)) {
            for (Map<String, String> ofClient : byPrecedence(ClientQuotaEntity.CLIENT_ID, clientId)) {
                Map<String, String> entity = new HashMap<>(ofUser);
                entity.putAll(ofClient);
                ClientQuotaImage quotas = stored.getOrDefault(new ClientQuotaEntity(entity), ClientQuotaImage.EMPTY);
                if (quotas.quotas().containsKey(key)) {
                    return Quota.upperBound(quotas.quotas().get(key));
                }
            }
        }
        return Quota.upperBound(Long.MAX_VALUE);
    }

    /** The name, the default, and none. */
    private static List<Map<String, String>> byPrecedence(String type, String name) {
        return List.of(Map.of(type, name), Collections.singletonMap(type, null), Map.of());
    }
}
