import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Makes the attempts to log in that logins_test.go gives it, and prints a line for each. */
class Login {
    public static void main(String[] args) throws Exception {
        for (JsonNode attempt : new ObjectMapper().readTree(System.in)) {
            try {
                write(attempt);
                System.out.println("result: ok");
            } catch (Exception e) {
                System.out.println("result: " + (e + " " + e.getCause()).replace('\n', ' '));
            }
        }
    }

    static void write(JsonNode attempt) throws Exception {
        var props = new Properties();
        props.put("client.id", "java");
        props.put("enable.metrics.push", "false");
        for (JsonNode setting : attempt.get("Java")) {
            String[] parts = setting.asText().split("=", 2);
            props.put(parts[0], parts[1]);
        }
        try (var producer = new KafkaProducer<>(props, new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < attempt.get("Records").asInt(); i++) {
                Thread.sleep(i == 0 ? 0 : attempt.get("PauseMs").asLong());
                producer.send(new ProducerRecord<>(attempt.get("Topic").asText(), "java")).get();
            }
        }
    }
}
