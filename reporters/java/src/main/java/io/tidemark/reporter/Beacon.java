package io.tidemark.reporter;

import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Locale;
import java.util.zip.CRC32;

/** The spelling of a report, as docs/formats/beacon.md gives it. */
final class Beacon {
    private static final int MAX_ERROR_LENGTH = 96;
    private static final DateTimeFormatter TIME =
            DateTimeFormatter.ofPattern("uuuu-MM-dd'T'HH:mm:ss.SSS'Z'", Locale.ROOT).withZone(ZoneOffset.UTC);

    private Beacon() { }

    static String companionOf(String group) {
        return group + ".tidemark-reports";
    }

    static long memberHash(String memberId) {
        if (memberId.isEmpty()) {
            return 0;
        }
        var checksum = new CRC32();
        checksum.update(memberId.getBytes(StandardCharsets.UTF_8));
        return Math.max(1, checksum.getValue());
    }

    static String time(long epochMs) {
        return TIME.format(Instant.ofEpochMilli(epochMs));
    }

    /** Returns the start of an error, in printable ASCII. */
    static String clip(String error) {
        var text = new StringBuilder();
        error.codePoints().limit(MAX_ERROR_LENGTH).forEach(c -> text.append(c >= ' ' && c <= '~' ? (char) c : '?'));
        return text.toString();
    }

    static String quote(String clipped) {
        return '"' + clipped.replace("\\", "\\\\").replace("\"", "\\\"") + '"';
    }

    /** Names the innermost cause, because the wrappers around it would fill the whole field. */
    static String describe(Throwable error) {
        Throwable cause = error;
        for (int depth = 0; depth < 16 && cause.getCause() != null; depth++) {
            cause = cause.getCause();
        }
        String name = cause.getClass().getSimpleName();
        String message = cause.getMessage();
        return message == null ? name : name + ": " + message;
    }
}
