package shim;

import java.nio.file.Files;
import java.nio.file.Path;
import java.security.NoSuchAlgorithmException;
import java.security.URIParameter;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;
import javax.security.auth.login.Configuration;

/** One of the jobs that run at once, with all threads that it starts. It has what Kafka keeps for the whole JVM. */
public final class Lane {
    private static final int MAX_DIFFERENCES = 60;
    private static final Pattern CATCHES_FAILURES =
        Pattern.compile("retry.*|wait.*|tryUntil.*|assertThrows.*|initProducerId");
    private static final InheritableThreadLocal<Lane> CURRENT = new InheritableThreadLocal<>() {
        @Override
        protected Lane initialValue() {
            return new Lane("none", "none");
        }
    };

    final String suite;
    final String className;
    final Thread thread = Thread.currentThread();
    final List<Node> nodes = new CopyOnWriteArrayList<>();
    final Output output = new Output();
    final AtomicInteger keysTaken = new AtomicInteger();
    boolean expectsDifferences;
    private final Map<String, Object> fields = new ConcurrentHashMap<>();
    private final List<Throwable> differences = new ArrayList<>();
    private volatile String jaasFile;

    private Lane(String suite, String className) {
        this.suite = suite;
        this.className = className;
    }

    public static Lane current() {
        return CURRENT.get();
    }

    static Lane begin(Job job) {
        CURRENT.set(new Lane(job.suite(), job.className()));
        return current();
    }

    /** This lane's copy of a static field of Kafka's, whatever its type. */
    public Object field(String name, Object initial) {
        return fields.computeIfAbsent(name, absent -> initial);
    }

    public void setField(String name, Object value) {
        fields.put(name, value);
    }

    public void setJaasFile(String path) {
        jaasFile = path;
    }

    Optional<Path> jaasFile() {
        return Optional.ofNullable(jaasFile).map(Path::of).filter(Files::exists);
    }

    public Configuration jaas() throws NoSuchAlgorithmException {
        Optional<Path> file = jaasFile();
        if (file.isEmpty()) {
            return Configuration.getConfiguration();
        }
        return Configuration.getInstance("JavaLoginConfig", new URIParameter(file.get().toUri()));
    }

    /** Notes a failed assertEquals, so that a known difference in wording does not hide the rest of the test. */
    public boolean goesOnAfter(Object expected, Object actual) {
        if (Thread.currentThread() != thread || !expectsDifferences || differences.size() >= MAX_DIFFERENCES) {
            return false;
        }
        AssertionError difference = new AssertionError("expected: <" + expected + "> but was: <" + actual + ">");
        for (StackTraceElement frame : difference.getStackTrace()) {
            if (CATCHES_FAILURES.matcher(frame.getMethodName()).matches()) {
                return false;
            }
        }
        differences.add(difference);
        return true;
    }

    List<Throwable> takeDifferences() {
        List<Throwable> taken = new ArrayList<>(differences);
        differences.clear();
        return taken;
    }
}
