package shim;

import java.io.File;
import java.util.List;
import java.util.Optional;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.storage.internals.log.UnifiedLog;

/** Stands for LogManager. */
record LogsView(Node node) implements Fake.View {
    List<File> liveLogDirs() {
        return node.config.logDirs().stream().map(dir -> new File(dir).getAbsoluteFile()).toList();
    }

    Optional<UnifiedLog> getLog(TopicPartition partition) {
        return liveLogDirs().stream()
            .map(dir -> new File(dir, partition.toString()))
            .filter(File::exists)
            .findAny()
            .map(dir -> Fake.of(UnifiedLog.class, new LogView(node, partition, dir)));
    }

    Optional<UnifiedLog> getLog(TopicPartition partition, boolean future) {
        if (future) {
            throw new NeedsInternals("a future log");
        }
        return getLog(partition);
    }
}
