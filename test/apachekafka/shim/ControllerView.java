package shim;

import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.controller.ControllerRequestContext;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.raft.LeaderAndEpoch;

/** Stands for Controller. */
record ControllerView(Node node) implements Fake.View {
    boolean isActive() throws IOException {
        return curClaimEpoch() >= 0;
    }

    int curClaimEpoch() throws IOException {
        LeaderAndEpoch state = new QuorumView(node).leaderAndEpoch();
        return node.running() && state.isLeader(node.id()) ? state.epoch() : -1;
    }

    CompletableFuture<Map<String, Uuid>> findAllTopicIds(ControllerRequestContext context) throws IOException {
        Map<String, Uuid> ids = new HashMap<>(node.metadata.image().topics().topicNameToIdView());
        return CompletableFuture.completedFuture(ids);
    }

    CompletableFuture<Map<String, ResultOrError<Uuid>>> findTopicIds(
            ControllerRequestContext context, Collection<String> names) throws IOException {
        KRaftMetadataCache cache = new MetadataView(node).cache();
        Map<String, ResultOrError<Uuid>> ids = new HashMap<>();
        for (String name : names) {
            ids.put(name, ResultOrError.of(cache.getTopicId(name)));
        }
        return CompletableFuture.completedFuture(ids);
    }

    CompletableFuture<Void> waitForReadyBrokers(int count) throws IOException, InterruptedException {
        while (readyBrokers() < count) {
            Thread.sleep(Node.POLL_MS);
        }
        return CompletableFuture.completedFuture(null);
    }

    private long readyBrokers() throws IOException {
        return node.metadata.image().cluster().brokers().values().stream().filter(broker -> !broker.fenced()).count();
    }
}
