package io.tidemark.reporter;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.LongSupplier;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.TopicPartition;

/** The progress of one consumer in all its partitions. Any thread may call it. */
final class Tracker {
    private static final int MAX_RECORDS = 100_000;
    private static final int MIN_RECORDS_OF_PARTITION = 1_000;

    /** Something that happens to one record. */
    interface Step {
        void apply(Progress progress, long offset, long nowMs);
    }

    private final LongSupplier clockMs;
    private final Map<TopicPartition, Progress> partitions = new HashMap<>();
    private final Set<TopicPartition> owned = new HashSet<>();
    private String memberId = "";
    private long trustedUntilMs = Long.MAX_VALUE;

    Tracker(LongSupplier clockMs) {
        this.clockMs = clockMs;
    }

    long nowMs() {
        return clockMs.getAsLong();
    }

    /** The consumer has exactly these partitions now. */
    synchronized void own(Set<TopicPartition> assignment, String member) {
        memberId = member;
        if (owned.equals(assignment)) {
            return;
        }
        owned.removeAll(assignment);
        owned.forEach(lost -> partitions.get(lost).revoke(nowMs()));
        owned.clear();
        owned.addAll(assignment);
        int limit = Math.max(MIN_RECORDS_OF_PARTITION, MAX_RECORDS / Math.max(1, owned.size()));
        owned.forEach(p -> partitions.computeIfAbsent(p, unused -> new Progress(limit)).setLimit(limit));
    }

    /** Unless it polls within this time, the consumer may have lost its partitions without knowing. */
    synchronized void trustFor(long durationMs) {
        trustedUntilMs = nowMs() + durationMs;
    }

    synchronized void apply(Iterable<? extends ConsumerRecord<?, ?>> records, Step step) {
        long nowMs = nowMs();
        for (ConsumerRecord<?, ?> record : records) {
            Progress progress = partitions.get(new TopicPartition(record.topic(), record.partition()));
            if (progress != null) {
                step.apply(progress, record.offset(), nowMs);
            }
        }
    }

    /** Returns the partitions to report on, and forgets those that are gone and have nothing more to tell. */
    synchronized Set<TopicPartition> reportable() {
        long nowMs = nowMs();
        partitions.forEach((partition, progress) -> {
            if (!owned.contains(partition)) {
                progress.revoke(nowMs); // a handler may have failed since
            }
        });
        partitions.entrySet().removeIf(e -> !owned.contains(e.getKey()) && !e.getValue().hasNews(nowMs));
        boolean mayHaveLeft = !memberId.isEmpty() && nowMs > trustedUntilMs;
        return mayHaveLeft ? Set.of() : Set.copyOf(owned);
    }

    synchronized Map<TopicPartition, Progress.Report> reports(Map<TopicPartition, Long> commits, long skewMs) {
        var reports = new HashMap<TopicPartition, Progress.Report>();
        for (TopicPartition partition : reportable()) {
            Long committed = commits.get(partition);
            if (committed != null) {
                partitions.get(partition).report(committed, memberId, nowMs(), skewMs)
                        .ifPresent(report -> reports.put(partition, report));
            }
        }
        return reports;
    }
}
