import static org.junit.jupiter.api.Assertions.assertEquals;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;

class OrdersTest {
    private final String servers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");

    @Test
    void anOrderArrives() throws Exception {
        Map<String, Object> cluster = Map.of("bootstrap.servers", servers);
        try (var producer = new KafkaProducer<>(cluster, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("orders", "order-1", "two coffees")).get();
        }

        Map<String, Object> group =
                Map.of("bootstrap.servers", servers, "group.id", "billing", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(group, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            assertEquals("two coffees", consumer.poll(Duration.ofMinutes(1)).iterator().next().value());
        }
    }

    @Test
    void paymentsOutliveTheirLeader() throws Exception {
        Map<String, Object> cluster = Map.of("bootstrap.servers", servers);
        try (var producer = new KafkaProducer<>(cluster, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("payments", "first")).get();

            String leader = control("GET", "/topics/payments/partitions/0/leader");
            control("POST", "/brokers/" + leader + "/crash");
            try {
                assertEquals(1, producer.send(new ProducerRecord<>("payments", "second")).get().offset());
            } finally {
                control("POST", "/brokers/" + leader + "/restart");
            }
        }
    }

    private static String control(String method, String path) throws Exception {
        var url = URI.create(System.getenv("TIDEMARK_CONTROL_URL") + path);
        var request = HttpRequest.newBuilder(url).method(method, HttpRequest.BodyPublishers.noBody()).build();
        var answer = HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.ofString());
        assertEquals(200, answer.statusCode(), answer.body());
        return answer.body();
    }
}
