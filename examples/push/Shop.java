// Takes fifty orders a second. Each is stored together with its event, in one transaction. Usage: Shop DATABASE

import static java.nio.charset.StandardCharsets.UTF_8;

import module java.sql;

final String OUTBOX = """
    INSERT INTO tidemark_outbox (scope, event_id, topic, lane, record_key, record_value, value_null, headers, created_ms)
    VALUES ('', ?, 'orders', ?, ?, ?, 0, '{"content-type": "application/json"}', ?)""";

void main(String[] args) throws Exception {
    try (var db = DriverManager.getConnection("jdbc:sqlite:" + args[0] + "?busy_timeout=60000"); var setup = db.createStatement()) {
        setup.execute("CREATE TABLE IF NOT EXISTS orders (id integer PRIMARY KEY, customer text, cents integer)");
        db.setAutoCommit(false);
        for (long n = 0; ; n++) {
            takeOrder(db, "customer-" + n % 7, 100 + n % 900);
            Thread.sleep(20);
        }
    }
}

void takeOrder(Connection db, String customer, long cents) throws SQLException {
    try (var insert = db.prepareStatement("INSERT INTO orders (customer, cents) VALUES (?, ?) RETURNING id");
         var outbox = db.prepareStatement(OUTBOX)) {
        insert.setString(1, customer);
        insert.setLong(2, cents);
        long order;
        try (var row = insert.executeQuery()) {
            row.next();
            order = row.getLong(1);
        }
        outbox.setString(1, "order-" + order);
        outbox.setString(2, "orders/" + customer);
        outbox.setBytes(3, customer.getBytes(UTF_8));
        outbox.setBytes(4, ("{\"order\": " + order + ", \"cents\": " + cents + "}").getBytes(UTF_8));
        outbox.setLong(5, System.currentTimeMillis());
        outbox.executeUpdate();
    }
    db.commit(); // both rows, or neither
}
