package shim;

import java.io.ByteArrayOutputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.function.Function;

/** System.out and System.err of one lane. The tests of the tools capture them. */
public final class Output {
    static final PrintStream CONSOLE = new PrintStream(new FileOutputStream(FileDescriptor.err), true);
    private static final int MAX_KEPT_BYTES = 256 << 10;

    private final ByteArrayOutputStream kept = new ByteArrayOutputStream();
    private volatile OutputStream out = kept;
    private volatile OutputStream err = kept;

    Output() {}

    static void install() {
        System.setOut(byLane(output -> output.out));
        System.setErr(byLane(output -> output.err));
    }

    public static void setOut(PrintStream stream) {
        Output output = Lane.current().output;
        output.out = output.targetFor(stream);
    }

    public static void setErr(PrintStream stream) {
        Output output = Lane.current().output;
        output.err = output.targetFor(stream);
    }

    /** What no test has captured since the last call. */
    String take() {
        String text = kept.toString(StandardCharsets.UTF_8);
        kept.reset();
        return text;
    }

    private OutputStream targetFor(PrintStream stream) {
        boolean endsCapture = stream == System.out || stream == System.err;
        return endsCapture ? kept : stream;
    }

    private static PrintStream byLane(Function<Output, OutputStream> choose) {
        OutputStream switching = new OutputStream() {
            @Override
            public void write(int one) throws IOException {
                write(new byte[] {(byte) one}, 0, 1);
            }

            @Override
            public void write(byte[] bytes, int from, int length) throws IOException {
                Output output = Lane.current().output;
                OutputStream target = choose.apply(output);
                if (target != output.kept || output.kept.size() < MAX_KEPT_BYTES) {
                    target.write(bytes, from, length);
                }
            }
        };
        return new PrintStream(switching, true) {
            @Override
            public void close() {} // The other lanes still need it.
        };
    }
}
