package shim;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.DescribeConfigsResponseData.DescribeConfigsResourceResult;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.requests.DescribeConfigsRequest;
import org.apache.kafka.common.requests.DescribeConfigsResponse;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.common.requests.ListOffsetsResponse;
import org.apache.kafka.storage.internals.log.LogConfig;

/** Stands for UnifiedLog. It reads the partition's directory, or asks the node. */
record LogView(Node node, TopicPartition topicPartition, File dir) implements Fake.View {
    private static final short LIST_OFFSETS_VERSION = 7;

    static List<Path> segments(Path dir) throws IOException {
        try (Stream<Path> files = Files.list(dir)) {
            return files.filter(file -> file.toString().endsWith(".log")).sorted().toList();
        }
    }

    String parentDir() {
        return dir.getParent();
    }

    int numberOfSegments() throws IOException {
        return segments(dir.toPath()).size();
    }

    long size() throws IOException {
        return segments(dir.toPath()).stream().map(Path::toFile).mapToLong(File::length).sum();
    }

    long logStartOffset() throws IOException {
        return offset(ListOffsetsRequest.DEBUGGING_REPLICA_ID, ListOffsetsRequest.EARLIEST_TIMESTAMP);
    }

    long highWatermark() throws IOException {
        return offset(ListOffsetsRequest.CONSUMER_REPLICA_ID, ListOffsetsRequest.LATEST_TIMESTAMP);
    }

    long logEndOffset() throws IOException {
        return offset(ListOffsetsRequest.DEBUGGING_REPLICA_ID, ListOffsetsRequest.LATEST_TIMESTAMP);
    }

    LogConfig config() throws IOException {
        DescribeConfigsResource topic = new DescribeConfigsResource()
            .setResourceType(ConfigResource.Type.TOPIC.id())
            .setResourceName(topicPartition.topic())
            .setConfigurationKeys(null);
        DescribeConfigsRequestData request = new DescribeConfigsRequestData().setResources(List.of(topic));
        DescribeConfigsResponse response =
            node.ask(new DescribeConfigsRequest.Builder(request), DescribeConfigsResponse.class);
        Map<String, String> values = new HashMap<>();
        Set<String> overridden = new HashSet<>();
        for (DescribeConfigsResourceResult setting : response.data().results().get(0).configs()) {
            if (setting.value() != null) {
                values.put(setting.name(), setting.value());
            }
            if (setting.configSource() == DescribeConfigsResponse.ConfigSource.TOPIC_CONFIG.id()) {
                overridden.add(setting.name());
            }
        }
        return new LogConfig(values, overridden);
    }

    private long offset(int replicaId, long timestamp) throws IOException {
        ListOffsetsPartition partition = new ListOffsetsPartition()
            .setPartitionIndex(topicPartition.partition())
            .setTimestamp(timestamp);
        ListOffsetsTopic topic = new ListOffsetsTopic()
            .setName(topicPartition.topic())
            .setPartitions(List.of(partition));
        ListOffsetsRequest.Builder request = ListOffsetsRequest.Builder.forReplica(LIST_OFFSETS_VERSION, replicaId)
            .setTargetTimes(List.of(topic));
        return node.ask(request, ListOffsetsResponse.class).topics().get(0).partitions().get(0).offset();
    }
}
