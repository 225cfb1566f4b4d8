package io.tidemark.reporter;

import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.springframework.kafka.listener.BatchInterceptor;
import org.springframework.kafka.listener.BatchListenerFailedException;
import org.springframework.kafka.listener.RecordInterceptor;
import org.springframework.kafka.listener.SeekUtils;

/** The interceptors of one container. Each of its consumers calls them from its own thread. */
final class ListenerHooks<K, V> implements RecordInterceptor<K, V>, BatchInterceptor<K, V> {
    /** One turn of a consumer's loop: a poll, and the calls of the listener for what it returned. */
    private static final class Turn {
        final Reporter reporter;
        boolean hasLooked;
        boolean hasReturned;

        Turn(Reporter reporter) {
            this.reporter = reporter;
        }
    }

    private static final ThreadLocal<Turn> TURN = new ThreadLocal<>();

    private final Function<Consumer<?, ?>, Reporter> reporters;
    private final BooleanSupplier acknowledges;

    ListenerHooks(Function<Consumer<?, ?>, Reporter> reporters, BooleanSupplier acknowledges) {
        this.reporters = reporters;
        this.acknowledges = acknowledges;
    }

    static Reporter reporterOfThread() {
        Turn turn = TURN.get();
        return turn == null ? null : turn.reporter;
    }

    @Override
    public void setupThreadState(Consumer<?, ?> consumer) {
        Guard.run(() -> {
            Reporter reporter = reporters.apply(consumer);
            TURN.set(new Turn(reporter));
            reporter.look(consumer);
        });
    }

    /** The turn stays, because Spring handles the failures of futures between two turns. */
    @Override
    public void clearThreadState(Consumer<?, ?> consumer) {
        Guard.run(this::leave);
    }

    @Override
    public ConsumerRecord<K, V> intercept(ConsumerRecord<K, V> record, Consumer<K, V> consumer) {
        Guard.run(() -> enter(List.of(record), consumer));
        return record;
    }

    @Override
    public ConsumerRecords<K, V> intercept(ConsumerRecords<K, V> records, Consumer<K, V> consumer) {
        Guard.run(() -> enter(records, consumer));
        return records;
    }

    @Override
    public void success(ConsumerRecord<K, V> record, Consumer<K, V> consumer) {
        Guard.run(this::succeed);
    }

    @Override
    public void success(ConsumerRecords<K, V> records, Consumer<K, V> consumer) {
        Guard.run(this::succeed);
    }

    @Override
    public void failure(ConsumerRecord<K, V> record, Exception error, Consumer<K, V> consumer) {
        Guard.run(() -> fail(error, 0, consumer));
    }

    @Override
    public void failure(ConsumerRecords<K, V> records, Exception error, Consumer<K, V> consumer) {
        Guard.run(() -> fail(error, culpritOf(error, Work.CURRENT.get().records()), consumer));
    }

    /** This comes after the commit of a transaction, and success comes before it. */
    @Override
    public void afterRecord(ConsumerRecord<K, V> record, Consumer<K, V> consumer) {
        Guard.run(this::leave);
    }

    private void enter(Iterable<ConsumerRecord<K, V>> records, Consumer<K, V> consumer) {
        leave();
        Turn turn = TURN.get();
        if (!turn.hasLooked) {
            turn.reporter.look(consumer);
            turn.hasLooked = true;
        }
        turn.hasReturned = false;
        turn.reporter.apply(records, Progress::receive);
        Work.CURRENT.set(new Work(turn.reporter, records, acknowledges.getAsBoolean()));
    }

    /** Spring tries a failed batch again without a call of intercept. */
    private Work attempt() {
        Work work = Work.CURRENT.get();
        if (work.isAbandoned()) {
            work = new Work(TURN.get().reporter, work.records(), acknowledges.getAsBoolean());
            Work.CURRENT.set(work);
        }
        return work;
    }

    private void succeed() {
        attempt();
        TURN.get().hasReturned = true;
    }

    /** culprit is the index of the record that has failed, or -1 if all have. */
    private void fail(Exception error, int culprit, Consumer<K, V> consumer) {
        Reporter reporter = TURN.get().reporter;
        if (Work.CURRENT.get().isAbandoned()) { // it polls between those attempts
            reporter.look(consumer);
        }
        Work work = attempt();
        work.abandon();
        List<ConsumerRecord<?, ?>> records = work.records();
        if (SeekUtils.isBackoffException(error)) { // a record in a topic for retries is not due yet
            reporter.apply(records, Progress::queue);
            reporter.apply(records, (progress, offset, nowMs) -> progress.rewind(offset));
        } else if (culprit < 0) {
            reporter.fail(records, error);
        } else {
            records.subList(0, culprit).forEach(reporter::done);
            reporter.fail(records.subList(culprit, culprit + 1), error);
            reporter.apply(records.subList(culprit + 1, records.size()), Progress::queue);
        }
    }

    private void leave() {
        Work work = Work.CURRENT.get();
        if (work == null) {
            return;
        }
        Work.CURRENT.remove();
        if (!TURN.get().hasReturned && !work.isAbandoned()) { // an Error, or an interceptor has thrown
            work.abandon();
            TURN.get().reporter.fail(work.records(), new IllegalStateException("the listener did not return"));
        }
        work.leave();
    }

    private static int culpritOf(Throwable error, List<ConsumerRecord<?, ?>> records) {
        Throwable cause = error;
        for (int depth = 0; depth < 16 && cause != null; depth++) {
            if (cause instanceof BatchListenerFailedException failed) {
                int index = failed.getRecord() == null ? failed.getIndex() : records.indexOf(failed.getRecord());
                return index < records.size() ? index : -1;
            }
            cause = cause.getCause();
        }
        return -1;
    }
}
