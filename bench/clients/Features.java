import module java.base;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The clients of the row "features". One process serves all systems, so that its JVM stays warm.
 *
 * A job is a line with tabs: KIND TOPIC CLIENTS LIMIT NANOSECONDS KEY=VALUE... It ends after LIMIT operations or when
 * its time is up. The answer is [operations, nanoseconds, records that a producer retried]. Any error ends the process.
 */
public final class Features {
    private final String topic;
    private final int clients;
    private final int limit;
    private final long durationNs;
    private final Map<String, Object> settings = new HashMap<>();

    private final AtomicLong operations = new AtomicLong();
    private final AtomicLong endNs = new AtomicLong(Long.MIN_VALUE);
    private final AtomicLong retries = new AtomicLong();
    private final CyclicBarrier ready;
    private volatile long startNs;

    public static void main(String[] args) throws InterruptedException {
        Thread.setDefaultUncaughtExceptionHandler((_, error) -> fail(error));
        for (String line = IO.readln(); line != null; line = IO.readln()) {
            String[] fields = line.split("\t");
            Features job = new Features(fields);
            job.run(switch (fields[0]) {
                case "transact" -> job::transact;
                case "share" -> job::share;
                case "create" -> job::create;
                default -> throw new IllegalArgumentException("unknown job " + fields[0]);
            });
        }
    }

    private Features(String[] fields) {
        topic = fields[1];
        clients = Integer.parseInt(fields[2]);
        limit = Integer.parseInt(fields[3]);
        durationNs = Long.parseLong(fields[4]);
        for (int i = 5; i < fields.length; i++) {
            String[] setting = fields[i].split("=", 2);
            settings.put(setting[0], setting[1]);
        }
        ready = new CyclicBarrier(clients, () -> startNs = System.nanoTime());
    }

    private static void fail(Throwable error) {
        System.err.println(error);
        Runtime.getRuntime().halt(1);
    }

    private void run(Runnable client) throws InterruptedException {
        for (Thread thread : Stream.generate(() -> Thread.ofPlatform().start(client)).limit(clients).toList()) {
            thread.join();
        }
        IO.println(List.of(operations.get(), endNs.get() - startNs, retries.get()));
    }

    /** Waits for the other clients, and then repeats a step, which returns its number of operations. */
    private void measure(Callable<Integer> step) {
        try {
            ready.await(1, TimeUnit.MINUTES);
            while (operations.get() < limit && System.nanoTime() - startNs < durationNs) {
                operations.addAndGet(step.call());
            }
            endNs.accumulateAndGet(System.nanoTime(), Math::max);
        } catch (Exception error) {
            fail(error);
        }
    }

    private void transact() {
        var own = new HashMap<>(settings);
        own.put("transactional.id", UUID.randomUUID().toString());
        try (var producer = new KafkaProducer<>(own, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.initTransactions();
            int partitions = producer.partitionsFor(topic).size();
            commit(producer, partitions); // connects to each leader
            long before = retriesOf(producer);
            measure(() -> commit(producer, partitions));
            retries.addAndGet(retriesOf(producer) - before);
        }
    }

    private int commit(KafkaProducer<byte[], byte[]> producer, int partitions) {
        producer.beginTransaction();
        sendToEach(producer, partitions);
        producer.commitTransaction();
        return 1;
    }

    private void share() {
        try (var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.setAcknowledgementCommitCallback((_, error) -> {
                if (error != null) {
                    fail(error);
                }
            });
            consumer.subscribe(List.of(topic));
            if (consumer.poll(Duration.ofMinutes(1)).isEmpty()) {
                throw new IllegalStateException("a member of the share group got no record for a minute");
            }
            consumer.commitSync(); // holds no record while the others join
            measure(() -> consumer.poll(Duration.ofMillis(100)).count());
        }
    }

    private void create() {
        try (var admin = Admin.create(settings)) {
            measure(() -> {
                var request = new NewTopic(topic, limit, (short) 3).configs(Map.of("min.insync.replicas", "2"));
                admin.createTopics(List.of(request)).all().get();
                try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
                    sendToEach(producer, limit);
                    producer.flush();
                    retries.addAndGet(retriesOf(producer));
                }
                return limit;
            });
        }
    }

    private void sendToEach(KafkaProducer<byte[], byte[]> producer, int partitions) {
        for (int partition = 0; partition < partitions; partition++) {
            producer.send(new ProducerRecord<>(topic, partition, null, new byte[100]), (_, error) -> {
                if (error != null) {
                    fail(error);
                }
            });
        }
    }

    private static long retriesOf(KafkaProducer<?, ?> producer) {
        return producer.metrics().values().stream()
            .filter(metric -> metric.metricName().group().equals("producer-metrics"))
            .filter(metric -> metric.metricName().name().equals("record-retry-total"))
            .mapToLong(metric -> ((Number) metric.metricValue()).longValue())
            .sum();
    }
}
