package shim;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** A row of results.tsv: one attempt at one variant of a test. */
record Result(Verdict verdict, String suite, String test, int variant, int attempt, long seconds, String why) {
    static final Path FILE = Options.RESULTS.resolve("results.tsv");

    enum Verdict {
        PASS,
        FAIL,
        /** A node has panicked, or has ended by itself. Neither a repeat nor known.tsv excuses that. */
        CRASH,
        /** The test has skipped itself, or has started no node. It is not counted. */
        SKIP
    }

    /** One result for each variant. A repeat replaces only a failure, unless it has crashed a node. */
    static List<Result> thatCount() throws IOException {
        Map<String, Result> byVariant = new TreeMap<>();
        for (List<String> row : Table.read(FILE, 7)) {
            Result result = parse(row);
            if (result.verdict != Verdict.SKIP) {
                byVariant.merge(result.test + " " + result.variant, result, Result::after);
            }
        }
        return List.copyOf(byVariant.values());
    }

    private Result after(Result repeat) {
        return verdict == Verdict.FAIL || repeat.verdict == Verdict.CRASH ? repeat : this;
    }

    private static Result parse(List<String> row) {
        Verdict verdict = Verdict.valueOf(row.get(0));
        int variant = Integer.parseInt(row.get(3));
        int attempt = Integer.parseInt(row.get(4));
        long seconds = Long.parseLong(row.get(5));
        return new Result(verdict, row.get(1), row.get(2), variant, attempt, seconds, row.get(6));
    }

    boolean failed() {
        return verdict == Verdict.FAIL || verdict == Verdict.CRASH;
    }

    Path detailsFile() {
        return Options.RESULTS.resolve("%s.%d.%d.failure".formatted(test, variant, attempt));
    }

    void append() throws IOException {
        String line = why.replaceAll("[^!-~]+", " ");
        String row = "%s\t%s\t%s\t%d\t%d\t%d\t%.600s\n"
            .formatted(verdict, suite, test, variant, attempt, seconds, line);
        synchronized (Result.class) {
            Files.writeString(FILE, row, StandardOpenOption.APPEND);
        }
    }
}
