package shim;

import java.nio.file.Path;

/** What run.sh and the environment ask for. README.md explains the variables. */
final class Options {
    static final String BINARY = System.getProperty("shim.binary", "");
    static final Path LISTS = Path.of(System.getProperty("shim.lists"));
    static final Path RESULTS = Path.of(System.getProperty("shim.results"));
    static final int LANES = number("LANES", 10);
    static final int LIMIT_SECONDS = number("LIMIT", 180);
    static final int REPEATS = number("REPEATS", 2);
    static final boolean ALL_VARIANTS = number("ALL", 0) == 1;

    private Options() {}

    /** Without a binary the servers stay Kafka's own. That is the control run. */
    static boolean onTidemark() {
        return !BINARY.isEmpty();
    }

    private static int number(String variable, int otherwise) {
        String value = System.getenv(variable);
        return value == null ? otherwise : Integer.parseInt(value);
    }
}
