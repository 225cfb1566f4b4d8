package shim;

import com.yammer.metrics.core.Gauge;
import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
import kafka.api.QuotaTestClients;
import kafka.server.KafkaBroker;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.metrics.KafkaMetric;
import org.apache.kafka.common.metrics.Measurable;
import org.apache.kafka.common.metrics.MetricConfig;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.server.quota.QuotaType;

/** Answers for those metrics of Kafka's broker that the tests of logins and quotas read. */
public final class MetricsView {
    private static final String EXPIRED = "expired-connections-killed-count";

    private MetricsView() {}

    public static long total(KafkaBroker broker, String name) throws IOException, ReflectiveOperationException {
        return total(Node.of(broker).admin, name);
    }

    private static long total(AdminPort admin, String name) {
        String logins = "tidemark_logins_total";
        Optional<Double> sum = switch (name) {
            case "successful-authentication-total" -> admin.sum(logins, "kind=\"first\"", "outcome=\"ok\"");
            case "failed-authentication-total" -> admin.sum(logins, "kind=\"first\"", "outcome=\"refused\"");
            case "failed-reauthentication-total" -> admin.sum(logins, "kind=\"again\"", "outcome=\"refused\"");
            case EXPIRED -> admin.sum("tidemark_connections_closed_total", "reason=\"session_expired\"");
            default -> throw new NeedsInternals("the metric " + name);
        };
        return sum.orElseThrow().longValue();
    }

    public static Gauge<Double> gauge(String name) {
        if (!name.equals("ExpiredConnectionsKilledCount")) {
            throw new NeedsInternals("the metric " + name);
        }
        return new Gauge<>() {
            @Override
            public Double value() {
                return Lane.current().nodes.stream().mapToDouble(node -> total(node.admin, EXPIRED)).sum();
            }
        };
    }

    public static double throttledMs(KafkaBroker broker, ApiKeys api) throws IOException, ReflectiveOperationException {
        String[] labels = {"api=\"" + api.name + "\"", "stage=\"throttle\""};
        return 1000 * Node.of(broker).admin.sum("tidemark_request_stage_seconds_sum", labels).orElseThrow();
    }

    /** Tidemark has no metric for each client. So this is the longest pause that the client was told, or NaN. */
    public static KafkaMetric throttleTime(QuotaTestClients clients, QuotaType type) {
        Metric told = type == QuotaType.PRODUCE
            ? find(clients.producer().metrics(), "produce-throttle-time-max")
            : find(clients.consumer().metrics(), "fetch-throttle-time-max");
        Measurable pause = (config, nowMs) -> {
            LockSupport.parkNanos(500_000); // The tests ask in a loop without a pause.
            double pauseMs = (Double) told.metricValue();
            return pauseMs > 0 ? pauseMs : Double.NaN;
        };
        return new KafkaMetric(new Object(), told.metricName(), pause, new MetricConfig(), Time.SYSTEM);
    }

    private static Metric find(Map<MetricName, ? extends Metric> all, String name) {
        return all.values().stream().filter(metric -> metric.metricName().name().equals(name)).findAny().orElseThrow();
    }
}
