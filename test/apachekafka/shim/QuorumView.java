package shim;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.OptionalInt;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.raft.LogOffsetMetadata;

/** Stands for RaftManager, its client and its log. */
record QuorumView(Node node) implements Fake.View {
    private static final Pattern LEADER = Pattern.compile("\"leaderId\":(\\d+).*\"leaderEpoch\":(\\d+)");

    QuorumView client() {
        return this;
    }

    QuorumView raftLog() {
        return this;
    }

    LogOffsetMetadata endOffset() throws IOException {
        return new LogOffsetMetadata(node.metadata.committedEnd());
    }

    LeaderAndEpoch leaderAndEpoch() throws IOException {
        Path file = voter().metadata.dir.resolve("quorum-state");
        Matcher state = LEADER.matcher(Files.exists(file) ? Files.readString(file) : "");
        if (!state.find()) {
            return LeaderAndEpoch.UNKNOWN;
        }
        int leader = Integer.parseInt(state.group(1));
        int epoch = Integer.parseInt(state.group(2));
        return new LeaderAndEpoch(OptionalInt.of(leader), epoch);
    }

    /** A mere broker does not store who leads. */
    private Node voter() {
        if (node.isController()) {
            return node;
        }
        return Lane.current().nodes.stream().filter(Node::isController).filter(Node::running).findFirst().orElse(node);
    }
}
