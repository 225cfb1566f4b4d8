package shim;

import java.io.IOException;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/** The expected failures of known.tsv. */
record Known(Map<String, Kind> byTest) {
    /** README.md says what each means. */
    enum Kind { FAULT, UNLISTED, COSMETIC, DOCUMENTED, INTERNALS, TIMING }

    static Known read() throws IOException {
        Map<String, Kind> byTest = new TreeMap<>();
        for (List<String> row : Table.read(Options.LISTS.resolve("known.tsv"), 3)) {
            String test = row.get(1);
            if (byTest.containsKey(test)) {
                throw new IOException("known.tsv has two rows for " + test);
            }
            byTest.put(test, Kind.valueOf(row.get(0).toUpperCase(Locale.ROOT)));
        }
        return new Known(byTest);
    }

    /** In a control run, no failure is expected. */
    Optional<Kind> kindOf(String test) {
        return Options.onTidemark() ? Optional.ofNullable(byTest.get(test)) : Optional.empty();
    }
}
