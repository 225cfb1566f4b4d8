package io.tidemark.reporter;

import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.springframework.kafka.listener.DeadLetterPublishingRecoverer;
import org.springframework.kafka.listener.FailedRecordProcessor;
import org.springframework.kafka.listener.RetryListener;
import org.springframework.kafka.listener.SeekUtils;

/** Hears what Spring's error handler does with a record. Spring calls it "recovered" also if it has only logged it. */
final class Recoveries implements RetryListener {
    private final boolean keepsRecords;

    private Recoveries(boolean keepsRecords) {
        this.keepsRecords = keepsRecords;
    }

    /** Listens to an error handler or an AfterRollbackProcessor, beside the application's own listeners. */
    static void attachTo(Object handler) {
        if (!(handler instanceof FailedRecordProcessor processor)) {
            return;
        }
        Object failures = Fields.read(processor, "failureTracker", Object.class);
        var listeners = new ArrayList<RetryListener>();
        for (Object listener : Fields.read(failures, "retryListeners", List.class)) {
            if (listener instanceof Recoveries) {
                return;
            }
            listeners.add((RetryListener) listener);
        }
        Object recoverer = Fields.read(failures, "recoverer", Object.class);
        listeners.add(new Recoveries(recoverer instanceof DeadLetterPublishingRecoverer));
        processor.setRetryListeners(listeners.toArray(RetryListener[]::new));
    }

    /** The interceptor does not hear of a failed future, nor of a transaction that fails to commit. */
    @Override
    public void failedDelivery(ConsumerRecord<?, ?> record, Exception error, int attempt) {
        Guard.run(() -> {
            Reporter reporter = ListenerHooks.reporterOfThread();
            if (reporter != null && error != null && !SeekUtils.isBackoffException(error)) {
                reporter.apply(List.of(record), Recoveries::reopen);
                reporter.fail(List.of(record), error);
            }
        });
    }

    private static void reopen(Progress progress, long offset, long nowMs) {
        if (!progress.isOpen(offset)) {
            progress.begin(offset, nowMs);
        }
    }

    @Override
    public void recovered(ConsumerRecord<?, ?> record, Exception error) {
        Guard.run(() -> {
            Reporter reporter = ListenerHooks.reporterOfThread();
            Work work = Work.CURRENT.get();
            if (reporter == null || work != null && work.hasKept(record)) {
                return;
            }
            if (keepsRecords) {
                reporter.setAside(record);
            } else {
                reporter.giveUp(record, error);
            }
        });
    }

    @Override
    public void recovered(ConsumerRecords<?, ?> records, Exception error) {
        records.forEach(record -> recovered(record, error));
    }
}
