package io.tidemark.reporter;

import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;

/** A task that keeps the records of a listener unfinished until it has run. */
final class Task implements Runnable {
    private final Work work;
    private final Runnable action;
    private final Runnable submitted;
    private final AtomicBoolean taken = new AtomicBoolean();

    private Task(Work work, Runnable action, Runnable submitted) {
        this.work = work;
        this.action = action;
        this.submitted = submitted;
    }

    /** action is what runs, and submitted is what the application gave before anybody decorated it. */
    static Runnable of(Runnable action, Runnable submitted) {
        Work work = Work.CURRENT.get();
        if (work == null) {
            return action;
        }
        work.queueTask();
        return new Task(work, action, submitted);
    }

    @Override
    public void run() {
        if (taken.getAndSet(true)) {
            action.run();
            return;
        }
        Work outer = Work.CURRENT.get();
        Work.CURRENT.set(work);
        work.beginTask();
        try {
            action.run();
            noteFailureOf(submitted, work);
        } catch (RuntimeException | Error e) {
            work.failTask(e);
            throw e;
        } finally {
            Work.CURRENT.set(outer);
            work.leave();
        }
    }

    /** The executor has refused the task, and has told its caller. */
    void withdraw() {
        if (!taken.getAndSet(true)) {
            work.beginTask();
            work.leave();
        }
    }

    /** A future keeps its exception to itself. */
    static void noteFailureOf(Object result, Work work) {
        if (!(result instanceof Future<?> future) || !future.isDone()) {
            return;
        }
        try {
            future.get();
        } catch (ExecutionException | CancellationException e) {
            work.failTask(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
