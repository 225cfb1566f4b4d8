package shim;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.IntStream;

/** Those methods of one class that run on one lane, one after the other. */
record Job(String suite, String className, Predicate<String> methods) {
    /** The jobs of classes.tsv in its order, without the tests of skipped.tsv. */
    static List<Job> all() throws IOException {
        List<List<String>> skips = Table.read(Options.LISTS.resolve("skipped.tsv"), 2);
        Predicate<String> skipped = test -> skips.stream().anyMatch(row -> test.matches(".*\\." + row.get(0)));
        List<Job> jobs = new ArrayList<>();
        for (List<String> row : Table.read(Options.LISTS.resolve("classes.tsv"), 3)) {
            String className = row.get(2);
            Job whole = new Job(row.get(0), className, method -> !skipped.test(className + "#" + method));
            jobs.addAll(whole.split(Integer.parseInt(row.get(1))));
        }
        return jobs;
    }

    /** The parts of the jobs that the words name. A word is SUITE, CLASS or CLASS#METHODS. */
    static List<Job> select(List<Job> jobs, Collection<String> words) {
        for (String word : words) {
            if (jobs.stream().noneMatch(job -> job.isNamedBy(word))) {
                throw new IllegalArgumentException("classes.tsv has no suite or class " + word);
            }
        }
        List<Job> selected = new ArrayList<>();
        for (Job job : jobs) {
            List<String> patterns = words.stream().filter(job::isNamedBy).map(Job::methodsOf).toList();
            if (!patterns.isEmpty()) {
                selected.add(job.only(method -> patterns.stream().anyMatch(method::matches)));
            }
        }
        return selected;
    }

    private static String methodsOf(String word) {
        return word.contains("#") ? word.substring(word.indexOf('#') + 1) : ".*";
    }

    private boolean isNamedBy(String word) {
        String name = word.split("#")[0];
        return suite.equals(name) || className.equals(name) || className.endsWith("." + name);
    }

    private List<Job> split(int parts) {
        return IntStream.range(0, parts)
            .mapToObj(part -> only(method -> Math.floorMod(method.hashCode(), parts) == part))
            .toList();
    }

    private Job only(Predicate<String> wanted) {
        return new Job(suite, className, methods.and(wanted));
    }
}
