import static org.junit.jupiter.api.Assertions.assertEquals;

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
}
