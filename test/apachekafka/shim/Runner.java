package shim;

import java.io.IOException;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestDescriptor;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.core.LauncherConfig;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs the tests that its arguments name, or all. Report judges the results afterwards. */
public final class Runner {
    /** Some tests have limits of a second, so a failure is repeated on a quieter machine. */
    private static final int LANES_OF_A_REPEAT = 3;

    private Runner() {}

    public static void main(String[] args) {
        Output.install();
        try {
            runAndRepeat(List.of(args));
        } catch (Throwable e) {
            abort("the run has failed", e);
        }
        Runtime.getRuntime().halt(0); // Tests leave threads and shutdown hooks behind.
    }

    static void abort(String what, Throwable cause) {
        Output.CONSOLE.print(what + ": ");
        cause.printStackTrace(Output.CONSOLE);
        Runtime.getRuntime().halt(2);
    }

    private static void runAndRepeat(List<String> words) throws IOException, InterruptedException {
        List<Job> all = Job.all();
        Files.createFile(Result.FILE);
        Output.CONSOLE.println("Each test adds a row to " + Result.FILE);
        run(words.isEmpty() ? all : Job.select(all, words), Options.LANES, 1);
        for (int repeat = 1; repeat <= Options.REPEATS; repeat++) {
            run(Job.select(all, unexpectedFailures()), Math.min(Options.LANES, LANES_OF_A_REPEAT), 1 + repeat);
        }
    }

    private static List<String> unexpectedFailures() throws IOException {
        Known known = Known.read();
        return Result.thatCount().stream()
            .filter(result -> result.verdict() == Result.Verdict.FAIL)
            .map(Result::test)
            .filter(test -> known.kindOf(test).isEmpty())
            .toList();
    }

    private static void run(List<Job> jobs, int lanes, int attempt) throws InterruptedException {
        ExecutorService pool = Executors.newFixedThreadPool(lanes);
        for (Job job : jobs) {
            pool.execute(() -> run(job, attempt));
        }
        pool.shutdown();
        pool.awaitTermination(1, TimeUnit.DAYS);
    }

    private static void run(Job job, int attempt) {
        PostDiscoveryFilter filter = test -> FilterResult.includedIf(belongsTo(job, test));
        try (Recorder recorder = new Recorder(job, attempt)) {
            LauncherDiscoveryRequest request = LauncherDiscoveryRequestBuilder.request()
                .selectors(DiscoverySelectors.selectClass(job.className()))
                .filters(filter)
                .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
                .configurationParameter("junit.jupiter.params.displayname.default",
                    "{displayName}.{argumentsWithNames}")
                .configurationParameter("junit.jupiter.execution.timeout.mode", "disabled")
                .build();
            LauncherConfig config = LauncherConfig.builder().enablePostDiscoveryFilterAutoRegistration(false).build();
            LauncherFactory.create(config).execute(request, recorder);
        } catch (Throwable e) {
            abort("cannot run " + job.className(), e);
        }
    }

    private static boolean belongsTo(Job job, TestDescriptor test) {
        if (test.getSource().orElse(null) instanceof MethodSource source) {
            return job.methods().test(source.getMethodName()) && !isUnitTest(source);
        }
        return true;
    }

    /** Whether this is a test without a cluster, in a class whose other tests ask for one. */
    private static boolean isUnitTest(MethodSource test) {
        Stream<Method> siblings = Stream.of(test.getJavaClass().getDeclaredMethods());
        return !asksForCluster(test.getJavaMethod()) && siblings.anyMatch(Runner::asksForCluster);
    }

    private static boolean asksForCluster(Method method) {
        return Stream.of(method.getAnnotations())
            .map(annotation -> annotation.annotationType().getSimpleName())
            .anyMatch(Set.of("ClusterTest", "ClusterTests", "ClusterTemplate")::contains);
    }
}
