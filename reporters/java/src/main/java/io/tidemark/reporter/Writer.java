package io.tidemark.reporter;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsSpec;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;

/** Commits the reports of one consumer under the companion of its group. It only reads the group's own commits. */
final class Writer implements Runnable {
    private static final long INTERVAL_MS = 5_000;
    private static final long MAX_PAUSE_MS = 60_000;
    private static final int TIMEOUT_MS = 15_000;

    private final Tracker tracker;
    private final String group;
    private final Map<String, Object> settings;
    private final CountDownLatch stopped = new CountDownLatch(1);
    private Admin admin;
    private long skewMs;

    private Writer(Tracker tracker, String group, Map<String, Object> consumerSettings) {
        this.tracker = tracker;
        this.group = group;
        // All else stays, because the handler of a login may have settings of its own.
        settings = new HashMap<>(consumerSettings);
        settings.remove("client.id");
        settings.put("metric.reporters", "");
        settings.put("enable.metrics.push", "false");
        settings.put("request.timeout.ms", TIMEOUT_MS);
        settings.put("default.api.timeout.ms", TIMEOUT_MS);
    }

    static Writer start(Tracker tracker, String group, Map<String, Object> consumerSettings) {
        var writer = new Writer(tracker, group, consumerSettings);
        var thread = new Thread(writer, "tidemark-reporter-" + group);
        thread.setDaemon(true);
        thread.start();
        return writer;
    }

    /** Returns at once, also while a broker does not answer. */
    void stop() {
        stopped.countDown();
    }

    @Override
    public void run() {
        try {
            long pauseMs = INTERVAL_MS;
            while (!stopped.await(pauseMs, TimeUnit.MILLISECONDS)) {
                pauseMs = tryToWrite(pauseMs == INTERVAL_MS) ? INTERVAL_MS : Math.min(2 * pauseMs, MAX_PAUSE_MS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            Guard.run(this::disconnect);
        }
    }

    private boolean tryToWrite(boolean warn) throws InterruptedException {
        try {
            write();
            return true;
        } catch (ExecutionException | TimeoutException | RuntimeException | LinkageError e) {
            if (warn) {
                Guard.LOG.warn("Cannot report the progress of the group {}, and will keep trying: {}. The consumer is "
                        + "not affected. With ACLs, its user needs Read on the group {}",
                        group, Beacon.describe(e), Beacon.companionOf(group));
            }
            Guard.run(this::disconnect); // or the client would try a refused login all the time
            return false;
        }
    }

    private void write() throws ExecutionException, TimeoutException, InterruptedException {
        Set<TopicPartition> partitions = tracker.reportable();
        if (partitions.isEmpty()) {
            disconnect();
            return;
        }
        if (admin == null) {
            admin = Admin.create(settings);
        }
        Map<TopicPartition, Long> commits = commitsOf(partitions);
        long newSkewMs = System.currentTimeMillis() - tracker.nowMs();
        if (Math.abs(newSkewMs - skewMs) > 1_000) { // so that the time of an event is the same in each report
            skewMs = newSkewMs;
        }
        var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
        tracker.reports(commits, skewMs).forEach((p, r) -> offsets.put(p, new OffsetAndMetadata(r.effect(), r.text())));
        if (!offsets.isEmpty()) {
            admin.alterConsumerGroupOffsets(Beacon.companionOf(group), offsets).all()
                    .get(2L * TIMEOUT_MS, TimeUnit.MILLISECONDS);
        }
    }

    private Map<TopicPartition, Long> commitsOf(Set<TopicPartition> partitions)
            throws ExecutionException, TimeoutException, InterruptedException {
        var wanted = Map.of(group, new ListConsumerGroupOffsetsSpec().topicPartitions(partitions));
        var commits = new HashMap<TopicPartition, Long>();
        admin.listConsumerGroupOffsets(wanted).partitionsToOffsetAndMetadata(group)
                .get(2L * TIMEOUT_MS, TimeUnit.MILLISECONDS)
                .forEach((partition, commit) -> commits.put(partition, commit == null ? 0 : commit.offset()));
        return commits;
    }

    private void disconnect() {
        Admin closing = admin;
        admin = null;
        if (closing != null) {
            closing.close(Duration.ofSeconds(1));
        }
    }
}
