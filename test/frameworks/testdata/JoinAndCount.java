import java.io.FileReader;
import java.io.IOException;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;

/** Reads the numbers 0 to n from "numbers". If all goes well, "joined" and "counted" get each once. */
class JoinAndCount {
    static final int GROUPS = 16;

    public static void main(String[] args) throws IOException {
        var builder = new StreamsBuilder();
        KStream<String, String> numbers = builder.stream("numbers");

        // Each record waits in a store for its copy, which comes in a later transaction.
        var window = JoinWindows.ofTimeDifferenceAndGrace(Duration.ofMillis(1), Duration.ofMinutes(15));
        KStream<String, String> joined = numbers.join(numbers.repartition(), (number, copy) -> copy, window);
        joined.to("joined");

        // Group 3 writes its counts 1, 2, 3 as 3, 19, 35: the numbers that it should have counted.
        joined.groupBy((key, number) -> Long.toString(Long.parseLong(number) % GROUPS))
            .count()
            .toStream()
            .mapValues((group, count) -> Long.toString((count - 1) * GROUPS + Long.parseLong(group)))
            .to("counted");

        var props = new Properties();
        props.load(new FileReader(args[0])); // the brokers and the login
        props.put("state.dir", args[1]);
        props.put("application.id", "join-and-count");
        props.put("processing.guarantee", "exactly_once_v2");
        props.put("commit.interval.ms", "250");
        props.put("default.key.serde", Serdes.StringSerde.class);
        props.put("default.value.serde", Serdes.StringSerde.class);
        props.put("default.dsl.store", "in_memory");
        props.put("statestore.cache.max.bytes", "0"); // a cache would skip counts
        props.put("group.protocol", args[2]);
        if (args[2].equals("classic")) { // a streams group refuses the instance id of a member that was killed
            props.put("main.consumer.group.instance.id", "only"); // a restart need not wait for the old session
        }

        var streams = new KafkaStreams(builder.build(), props);
        streams.setStateListener((now, before) -> {
            if (now == KafkaStreams.State.ERROR) {
                Runtime.getRuntime().halt(1);
            }
        });
        streams.start();
    }
}
