// Writes one invoice for each order, however often its event arrives. Usage: Billing DATABASE PORT

import static java.nio.charset.StandardCharsets.UTF_8;

import module java.sql;
import module jdk.httpserver;

final String INBOX = """
    INSERT INTO tidemark_inbox (scope, source, event_id, entity, sequence, topic, topic_id, part, off, generation, applied_ms)
    VALUES (?1, ?2, CASE WHEN EXISTS (
        SELECT 1 FROM tidemark_inbox WHERE scope = ?1 AND event_id IN (?3, ?3 || ' from ' || ?2)
        AND source <> '' AND (source, event_id) <> (?2, ?3)
      ) THEN ?3 || ' from ' || ?2 ELSE ?3 END,
      '', 0, ?4, ?5, ?6, ?7, ?8, ?9) ON CONFLICT (scope, event_id) DO NOTHING""";

// SQLite reads the JSON, so that the example needs no other library.
final String INVOICE = """
    INSERT INTO invoices (order_id, cents) SELECT v ->> 'order', v ->> 'cents' FROM (SELECT ? AS v)
    WHERE CASE WHEN json_valid(v) THEN json_type(v, '$.order') = 'integer' AND json_type(v, '$.cents') = 'integer' END""";

record Answer(int status, String reason) {}

void main(String[] args) throws Exception {
    var db = DriverManager.getConnection("jdbc:sqlite:" + args[0] + "?busy_timeout=10000");
    try (var setup = db.createStatement()) {
        setup.execute("CREATE TABLE IF NOT EXISTS invoices (order_id integer, cents integer)");
    }
    db.setAutoCommit(false);
    // Without an executor it handles one request at a time, so they can share the connection.
    var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(args[1])), 64);
    server.createContext("/", exchange -> handle(db, exchange));
    server.start();
}

void handle(Connection db, HttpExchange exchange) throws IOException {
    Answer answer;
    try {
        answer = bill(db, exchange.getRequestHeaders(), new String(exchange.getRequestBody().readAllBytes(), UTF_8));
    } catch (SQLException e) {
        answer = new Answer(503, e.toString()); // pause
    }
    byte[] reason = answer.reason().getBytes(UTF_8);
    exchange.sendResponseHeaders(answer.status(), reason.length == 0 ? -1 : reason.length);
    exchange.getResponseBody().write(reason);
    exchange.close();
}

Answer bill(Connection db, Headers event, String value) throws SQLException {
    if (!event.containsKey("ce-id")) {
        return new Answer(422, "not an order: its key and headers are too large");
    }
    try (var inbox = db.prepareStatement(INBOX); var invoice = db.prepareStatement(INVOICE)) {
        inbox.setString(1, attribute(event, "kafkagroup"));
        inbox.setString(2, attribute(event, "source"));
        inbox.setString(3, attribute(event, "id"));
        inbox.setString(4, attribute(event, "kafkatopic"));
        inbox.setString(5, event.containsKey("ce-kafkatopicid") ? attribute(event, "kafkatopicid") : "");
        inbox.setInt(6, Integer.parseInt(attribute(event, "kafkapartition")));
        inbox.setLong(7, Long.parseLong(attribute(event, "kafkaoffset")));
        inbox.setLong(8, Long.parseLong(attribute(event, "kafkageneration")));
        inbox.setLong(9, System.currentTimeMillis());
        invoice.setString(1, value);
        boolean isNew = inbox.executeUpdate() == 1 || inbox.executeUpdate() == 1; // PostgreSQL needs the second try
        if (isNew && invoice.executeUpdate() == 0) {
            return new Answer(422, "not an order"); // quarantine
        }
        db.commit(); // the event's id and its effect, or neither
        return new Answer(200, "");
    } finally {
        db.rollback(); // whatever was not committed
    }
}

String attribute(Headers event, String name) {
    return URLDecoder.decode(event.getFirst("ce-" + name).replace("+", "%2B"), UTF_8); // a plus is no space here
}
