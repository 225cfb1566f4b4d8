package shim;

import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.security.token.delegation.TokenInformation;
import org.apache.kafka.coordinator.group.GroupConfig;
import org.apache.kafka.metadata.ControllerRegistration;
import org.apache.kafka.metadata.DelegationTokenData;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.server.common.KRaftVersion;

/** Stands for the small parts of a server that only hold a piece of the metadata. */
record MetadataView(Node node) implements Fake.View {
    KRaftMetadataCache cache() throws IOException {
        KRaftMetadataCache cache = new KRaftMetadataCache(node.id(), () -> KRaftVersion.KRAFT_VERSION_0);
        cache.setImage(node.metadata.image());
        return cache;
    }

    long brokerEpoch() throws IOException {
        return node.metadata.image().cluster().broker(node.id()).epoch();
    }

    long lastAppliedOffset() throws IOException {
        return node.metadata.image().offset();
    }

    Map<Integer, ControllerRegistration> controllers() throws IOException {
        return node.metadata.image().cluster().controllers();
    }

    List<TokenInformation> tokens() throws IOException {
        Collection<DelegationTokenData> tokens = node.metadata.image().delegationTokens().tokens().values();
        return tokens.stream().map(DelegationTokenData::tokenInformation).toList();
    }

    /** The settings with which tests create the offsets topic. */
    Map<String, String> groupMetadataTopicConfigs() {
        return Map.of("cleanup.policy", "compact", "compression.type", "producer");
    }

    Optional<GroupConfig> groupConfig(String group) throws IOException {
        Properties own = cache().config(new ConfigResource(ConfigResource.Type.GROUP, group));
        return own.isEmpty() ? Optional.empty() : Optional.of(new GroupConfig(own));
    }
}
