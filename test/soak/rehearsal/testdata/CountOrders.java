import java.io.FileReader;
import java.io.IOException;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/** CountOrders CLIENT_FILE STATE_DIR: writes 1, 2, 3 to "counts" for the orders of each customer, exactly once. */
class CountOrders {
    public static void main(String[] args) throws IOException {
        var text = Serdes.String();
        var builder = new StreamsBuilder();
        builder.stream("orders", Consumed.with(text, Serdes.ByteArray()))
            .groupBy((customer, order) -> customer, Grouped.with("bycustomer", text, Serdes.ByteArray()))
            .count(Materialized.as("totals"))
            .toStream()
            .mapValues(count -> Long.toString(count))
            .to("counts", Produced.with(text, text));

        var props = new Properties();
        props.load(new FileReader(args[0]));
        props.put("state.dir", args[1]);
        props.put("application.id", "stats");
        props.put("processing.guarantee", "exactly_once_v2");
        props.put("commit.interval.ms", "1000");
        props.put("transaction.timeout.ms", "120000"); // for a busy machine
        props.put("repartition.purge.interval.ms", "3000");
        props.put("statestore.cache.max.bytes", "0"); // a cache would skip counts
        props.put("enable.metrics.push", "false");

        var streams = new KafkaStreams(builder.build(), props);
        var leave = CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(leave)));
        streams.start();
    }
}
