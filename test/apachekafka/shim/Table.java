package shim;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Reads a file of rows with tabs. A line that begins with # is a comment. */
final class Table {
    private Table() {}

    static List<List<String>> read(Path file, int columns) throws IOException {
        List<List<String>> rows = new ArrayList<>();
        for (String line : Files.readAllLines(file)) {
            if (line.isBlank() || line.startsWith("#")) {
                continue;
            }
            List<String> row = List.of(line.split("\t"));
            if (row.size() != columns || row.contains("")) {
                throw new IOException("%s: this row must have %d columns: %s".formatted(file, columns, line));
            }
            rows.add(row);
        }
        return rows;
    }
}
