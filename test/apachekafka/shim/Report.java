package shim;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Prints the counts of a run, and where it differs from known.tsv. The exit code is 1 if it does. */
public final class Report {
    private static final String PASS = "pass";
    private static final String UNEXPECTED = "unexpected";

    private final List<Result> results = Result.thatCount();
    private final Known known = Known.read();

    private Report() throws IOException {}

    public static void main(String[] args) throws IOException {
        Report report = new Report();
        report.printCounts();
        report.printRepeats();
        List<String> complaints = report.complaints();
        complaints.forEach(System.out::println);
        System.exit(complaints.isEmpty() ? 0 : 1);
    }

    private void printCounts() {
        System.out.printf("%-9s%6s", "suite", "run");
        columns().forEach(column -> System.out.printf("%12s", column));
        System.out.println();
        Map<String, List<Result>> bySuite = results.stream().collect(Collectors.groupingBy(Result::suite));
        new TreeMap<>(bySuite).forEach(this::printRow);
        printRow("all", results);
        Map<String, Long> counts =
            results.stream().collect(Collectors.groupingBy(this::columnOf, TreeMap::new, Collectors.counting()));
        String split = columns().stream().filter(counts::containsKey)
            .map(column -> counts.get(column) + " " + column).collect(Collectors.joining(", "));
        System.out.printf("checked: %d tests: %s%n", results.size(), split); // for the release check's receipt
    }

    private void printRow(String suite, List<Result> ofSuite) {
        List<String> counted = ofSuite.stream().map(this::columnOf).toList();
        System.out.printf("%-9s%6d", suite, counted.size());
        columns().forEach(column -> System.out.printf("%12d", Collections.frequency(counted, column)));
        System.out.println();
    }

    private void printRepeats() {
        for (Result result : results) {
            if (result.attempt() > 1 && !result.failed()) {
                System.out.println("passed only when repeated: " + result.test());
            }
        }
    }

    private List<String> complaints() {
        List<String> complaints = new ArrayList<>();
        if (results.isEmpty()) {
            complaints.add("no test has run");
        }
        for (Result result : results) {
            if (columnOf(result).equals(UNEXPECTED)) {
                complaints.add("unexpected %s: %s%n    %s%n    %s"
                    .formatted(result.verdict(), result.test(), result.why(), result.detailsFile()));
            }
        }
        for (String test : known.byTest().keySet()) {
            if (hasBegunToPass(test)) {
                complaints.add("passes now, so remove it from known.tsv: " + test);
            }
        }
        return complaints;
    }

    private boolean hasBegunToPass(String test) {
        boolean mustFail = known.kindOf(test).filter(kind -> kind != Known.Kind.TIMING).isPresent();
        List<Result> variants = results.stream().filter(result -> result.test().equals(test)).toList();
        return mustFail && !variants.isEmpty() && variants.stream().noneMatch(Result::failed);
    }

    private static List<String> columns() {
        List<String> columns = new ArrayList<>(List.of(PASS));
        Stream.of(Known.Kind.values()).map(Report::title).forEach(columns::add);
        columns.add(UNEXPECTED);
        return columns;
    }

    private String columnOf(Result result) {
        return switch (result.verdict()) {
            case PASS -> PASS;
            case FAIL -> known.kindOf(result.test()).map(Report::title).orElse(UNEXPECTED);
            default -> UNEXPECTED;
        };
    }

    private static String title(Known.Kind kind) {
        return kind.name().toLowerCase(Locale.ROOT);
    }
}
