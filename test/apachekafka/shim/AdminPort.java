package shim;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;

/** The HTTP listener of a node, with its health checks and metrics. */
record AdminPort(int port) {
    private static final int RESPONSE_LIMIT_MS = 20_000;

    /** The response, if the node listens and answers with 200. */
    Optional<String> get(String route) {
        String request = "GET " + route + " HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n";
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            socket.setSoTimeout(RESPONSE_LIMIT_MS);
            socket.getOutputStream().write(request.getBytes(StandardCharsets.ISO_8859_1));
            String response = new String(socket.getInputStream().readAllBytes(), StandardCharsets.ISO_8859_1);
            return response.startsWith("HTTP/1.0 200") ? Optional.of(response) : Optional.empty();
        } catch (IOException notListening) {
            return Optional.empty();
        }
    }

    /** The sum of the series that have all these labels, each written as in the response. Empty without a response. */
    Optional<Double> sum(String metric, String... labels) {
        String family = metric.replaceFirst("_sum$", "");
        return get("/metrics?name[]=" + family).map(page -> sumIn(page, metric, List.of(labels)));
    }

    private static double sumIn(String page, String metric, List<String> labels) {
        return page.lines()
            .filter(line -> line.startsWith(metric))
            .filter(line -> line.split("[{ ]")[0].equals(metric))
            .filter(line -> labels.stream().allMatch(line::contains))
            .mapToDouble(line -> Double.parseDouble(line.substring(line.lastIndexOf(' ') + 1)))
            .sum();
    }
}
