package io.tidemark.reporter;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.MockConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.WakeupException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The settings name no broker, so nothing is written. */
class ReporterTest {
    private static final TopicPartition PARTITION = new TopicPartition("orders", 0);

    /** What the next poll returns, unless it is null. */
    private ConsumerRecords<String, String> next;
    private final MockConsumer<String, String> mock = new MockConsumer<>("earliest") {
        @Override
        public synchronized ConsumerRecords<String, String> poll(Duration timeout) {
            ConsumerRecords<String, String> given = next;
            next = null;
            ConsumerRecords<String, String> records = super.poll(timeout);
            if (given != null) {
                return given;
            }
            return records.isEmpty() ? ConsumerRecords.empty() : records; // as a real one whose time is up
        }
    };
    private final Reporter reporter = new Reporter(Map.of());
    private final Consumer<String, String> consumer = reporter.watch(mock);
    private final ConsumerRecord<String, String> record = new ConsumerRecord<>("orders", 0, 0, "key", "value");

    @BeforeEach
    void pollOneRecord() {
        consumer.subscribe(List.of("orders"));
        mock.rebalance(List.of(PARTITION));
        mock.updateBeginningOffsets(Map.of(PARTITION, 0L));
        mock.addRecord(record);
        assertEquals(1, consumer.poll(Duration.ofMillis(Long.MAX_VALUE)).count());
    }

    @AfterEach
    void close() {
        consumer.close();
        reporter.tracker().reports(Map.of(PARTITION, 0L), 0); // a committed record would keep it reporting
        assertEquals(Set.of(), reporter.tracker().reportable());
    }

    private String report() {
        return reporter.tracker().reports(Map.of(PARTITION, 1L), 0).get(PARTITION).text();
    }

    @Test
    void throwsOnWhatTheHandlerOrTheConsumerThrows() {
        var error = new IOException("locked");
        assertSame(error, assertThrows(IOException.class, () -> reporter.handle(record, () -> {
            throw error;
        })));
        assertTrue(report().endsWith("@0 try=1 err=\"IOException: locked\""), report());
        consumer.wakeup();
        assertThrows(WakeupException.class, () -> consumer.poll(Duration.ZERO));
        assertThrows(IllegalStateException.class, () -> consumer.assign(List.of(PARTITION)));
    }

    @Test
    void reportsOnceMoreOnAPartitionThatIsLostDuringALongPoll() {
        mock.schedulePollTask(() -> mock.rebalance(List.of()));
        mock.schedulePollTask(() -> {
            assertTrue(report().contains(" com=0 "));
            assertEquals(Set.of(), reporter.tracker().reportable());
            mock.wakeup();
        });
        assertThrows(WakeupException.class, () -> consumer.poll(Duration.ofDays(1)));
    }

    @Test
    void aLongPollReturnsTheOffsetsBehindAMarker() {
        var onlyOffsets = new ConsumerRecords<String, String>(Map.of(), Map.of(PARTITION, new OffsetAndMetadata(2)));
        next = onlyOffsets;
        mock.scheduleNopPollTask();
        mock.schedulePollTask(mock::wakeup);
        assertSame(onlyOffsets, consumer.poll(Duration.ofDays(1)));
    }

    @Test
    void aRecordIsUnfinishedUntilTheLastTaskOfItsListenerHasRun() {
        var work = new Work(reporter, List.of(record), false);
        Work.CURRENT.set(work);
        Runnable task = Listeners.follow(() -> assertTrue(report().contains(" run=1 wait=0 "), report()));
        Task refused = (Task) Listeners.follow(() -> { });
        Work.CURRENT.remove();
        refused.withdraw();
        work.leave();
        assertTrue(report().contains(" run=0 wait=1 "), report());
        task.run();
        assertTrue(report().endsWith(" ok=1"), report());
    }
}
