package shim;

import java.io.IOException;
import java.util.Optional;
import kafka.cluster.Partition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.Option;

/** Stands for ReplicaManager and its partitions. */
record ReplicasView(Node node) implements Fake.View {
    LogsView logManager() {
        return new LogsView(node);
    }

    KRaftMetadataCache metadataCache() throws IOException {
        return new MetadataView(node).cache();
    }

    Option<UnifiedLog> getLog(TopicPartition partition) {
        return Option.apply(logManager().getLog(partition).orElse(null));
    }

    Option<UnifiedLog> localLog(TopicPartition partition) {
        return getLog(partition);
    }

    UnifiedLog localLogOrException(TopicPartition partition) {
        return getLog(partition).get();
    }

    Option<Partition> onlinePartition(TopicPartition partition) throws IOException {
        Optional<LeaderAndIsr> state = metadataCache().getLeaderAndIsr(partition.topic(), partition.partition());
        if (!node.brokerUp() || state.isEmpty()) {
            return Option.empty();
        }
        return getLog(partition).map(log -> Fake.of(Partition.class, new PartitionView(node.id(), state.get(), log)));
    }

    record PartitionView(int brokerId, LeaderAndIsr state, UnifiedLog localLogOrException) implements Fake.View {
        boolean isLeader() {
            return state.leader() == brokerId;
        }

        int getLeaderEpoch() {
            return state.leaderEpoch();
        }

        Option<Integer> leaderReplicaIdOpt() {
            return Option.apply(state.leader());
        }

        Option<Integer> leaderIdIfLocal() {
            return isLeader() ? Option.apply(brokerId) : Option.empty();
        }

        Option<UnifiedLog> leaderLogIfLocal() {
            return isLeader() ? Option.apply(localLogOrException) : Option.empty();
        }
    }
}
