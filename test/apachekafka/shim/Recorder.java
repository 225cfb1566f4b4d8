package shim;

import java.io.Closeable;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;

/** Watches the tests of one job: limits their time, writes their results, and ends the nodes that they leave. */
final class Recorder implements TestExecutionListener, Closeable {
    private static final ScheduledExecutorService WATCH = Executors.newSingleThreadScheduledExecutor();
    private static final int INTERRUPT_AGAIN_SECONDS = 20;

    private final Known known = Known.read();
    private final Lane lane;
    private final Job job;
    private final int attempt;
    private Future<?> limit = CompletableFuture.completedFuture(null);
    private long beganNanos;
    /** How many nodes were there before this test. They serve all tests of the class. */
    private int sharedNodes;

    Recorder(Job job, int attempt) throws IOException {
        this.lane = Lane.begin(job);
        this.job = job;
        this.attempt = attempt;
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        beganNanos = System.nanoTime();
        lane.expectsDifferences = known.kindOf(name(test)).equals(Optional.of(Known.Kind.COSMETIC));
        sharedNodes = lane.nodes.size();
        limit.cancel(false);
        limit = WATCH.scheduleWithFixedDelay(
            lane.thread::interrupt, Options.LIMIT_SECONDS, INTERRUPT_AGAIN_SECONDS, TimeUnit.SECONDS);
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult outcome) {
        limit.cancel(false);
        Thread.interrupted();
        List<Throwable> failures = lane.takeDifferences();
        outcome.getThrowable().ifPresent(failures::add);
        if (!test.isTest() && failures.isEmpty()) {
            return;
        }
        try {
            write(test, verdict(outcome, failures), failures);
            boolean keepsNodes = failures.isEmpty() && lane.nodes.stream().skip(sharedNodes).anyMatch(Node::running);
            if (!keepsNodes) {
                removeNodesFrom(sharedNodes);
            }
        } catch (IOException | RuntimeException e) { // JUnit would only log this, and the result would be missing.
            Runner.abort("cannot record " + name(test), e);
        }
    }

    private Result.Verdict verdict(TestExecutionResult outcome, List<Throwable> failures) throws IOException {
        for (Node node : lane.nodes) {
            if (node.crashed()) {
                return Result.Verdict.CRASH;
            }
        }
        if (outcome.getStatus() == TestExecutionResult.Status.ABORTED) {
            return Result.Verdict.SKIP;
        }
        if (!failures.isEmpty()) {
            return Result.Verdict.FAIL;
        }
        boolean provesNothing = Options.onTidemark() && lane.nodes.stream().noneMatch(Node::started);
        return provesNothing ? Result.Verdict.SKIP : Result.Verdict.PASS;
    }

    private void write(TestIdentifier test, Result.Verdict verdict, List<Throwable> failures) throws IOException {
        String last = test.getUniqueIdObject().getLastSegment().getValue();
        int variant = last.startsWith("#") ? Integer.parseInt(last.substring(1)) : 1;
        long seconds = TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - beganNanos);
        String why = failures.isEmpty() ? "-" : summary(failures.get(0));
        Result result = new Result(verdict, job.suite(), name(test), variant, attempt, seconds, why);
        result.append();
        String output = lane.output.take();
        if (!result.failed()) {
            return;
        }
        try (PrintWriter details = new PrintWriter(result.detailsFile().toFile(), StandardCharsets.UTF_8)) {
            details.println(test.getDisplayName());
            failures.forEach(failure -> failure.printStackTrace(details));
            details.println("\n== output\n" + output);
            for (Node node : lane.nodes) {
                details.println(node.settingsAndLog());
            }
        }
    }

    private String name(TestIdentifier test) {
        if (test.getSource().orElse(null) instanceof MethodSource source) {
            return job.className() + "#" + source.getMethodName();
        }
        return job.className();
    }

    private static String summary(Throwable failure) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause instanceof NeedsInternals || cause instanceof Node.StartRefused) {
                return cause.toString();
            }
        }
        return failure.toString();
    }

    private void removeNodesFrom(int index) throws IOException {
        while (lane.nodes.size() > index) {
            Node node = lane.nodes.remove(index);
            node.discard();
            node.deleteSettingsAndLog();
        }
    }

    @Override
    public void close() throws IOException {
        limit.cancel(false);
        removeNodesFrom(0);
    }
}
