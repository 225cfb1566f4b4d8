import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The program that main.go describes, with Apache Kafka's client: Ledger.java CLIENT_FILE TOPIC */
public class Ledger {
    private static final int PARTITIONS = 6;
    private static final long PAUSE_MS = 200;

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        String topic = args[1];
        var settings = new Properties();
        try (var file = new FileReader(args[0])) {
            settings.load(file);
        }
        settings.put("group.id", topic);
        settings.put("auto.offset.reset", "earliest");
        new Thread(() -> consume(settings, topic)).start();
        produce(settings, topic);
    }

    private static void produce(Properties settings, String topic) throws InterruptedException {
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        for (int first = 0; ; first += PARTITIONS) {
            for (int partition = 0; partition < PARTITIONS; partition++) {
                String value = String.valueOf(first + partition);
                producer.send(new ProducerRecord<>(topic, partition, null, value), (written, error) -> {
                    if (error != null) {
                        fail(error);
                    }
                    System.out.println("acked " + value);
                });
            }
            Thread.sleep(PAUSE_MS);
        }
    }

    private static void consume(Properties settings, String topic) {
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        while (true) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                System.out.println("read " + record.partition() + " " + record.offset() + " " + record.value());
            }
        }
    }

    private static void fail(Throwable error) {
        error.printStackTrace();
        System.exit(1);
    }
}
