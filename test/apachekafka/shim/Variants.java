package shim;

import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.server.common.Feature;
import org.junit.jupiter.api.extension.TestTemplateInvocationContext;
import org.junit.jupiter.params.provider.Arguments;

/** Chooses among the clusters and arguments with which Kafka repeats one test. */
public final class Variants {
    private static final Set<String> NOT_ABOUT_GROUPS = Set.of("tls", "sasl", "quotas", "settings");

    private Variants() {}

    /** Unless ALL=1, some suites do not repeat each test with the group protocol of KIP-848. */
    public static Stream<Arguments> chooseArguments(Stream<Arguments> all) {
        if (Options.ALL_VARIANTS || !NOT_ABOUT_GROUPS.contains(Lane.current().suite)) {
            return all;
        }
        List<Arguments> given = all.toList();
        return given.stream().filter(arguments -> given.size() == 1 || !"consumer".equals(arguments.get()[0]));
    }

    /**
     * Leaves out the variants that turn off the storage of share groups. Unless ALL=1, it also leaves out those that
     * repeat another one on a combined node, or with another interval between assignments.
     */
    public static Stream<TestTemplateInvocationContext> choose(Stream<TestTemplateInvocationContext> all)
            throws ReflectiveOperationException {
        List<TestTemplateInvocationContext> given = all.sorted(Comparator.comparing(Variants::isCombined)).toList();
        List<TestTemplateInvocationContext> chosen = new ArrayList<>();
        Set<Layout> seen = new HashSet<>();
        for (TestTemplateInvocationContext variant : given) {
            Layout layout = layoutOf(variant);
            boolean isNew = seen.add(layout);
            boolean storesShares = !"".equals(layout.settings.get("group.share.persister.class.name"));
            if (storesShares && (isNew || Options.ALL_VARIANTS)) {
                chosen.add(variant);
            }
        }
        return chosen.isEmpty() ? given.stream() : chosen.stream();
    }

    private record Layout(
        Map<String, String> settings, Map<Feature, Short> features, Set<String> tags, int brokers, int controllers) {}

    private static boolean isCombined(TestTemplateInvocationContext variant) {
        return variant.getDisplayName(0).contains("Raft-Combined");
    }

    private static Layout layoutOf(TestTemplateInvocationContext variant) throws ReflectiveOperationException {
        Field field = variant.getClass().getDeclaredField("clusterConfig");
        field.setAccessible(true);
        ClusterConfig config = (ClusterConfig) field.get(variant);
        Map<String, String> settings = new HashMap<>(config.serverProperties());
        settings.keySet().removeIf(key -> key.endsWith(".assignment.interval.ms"));
        return new Layout(
            settings, config.features(), config.displayTags(), config.numBrokers(), config.numControllers());
    }
}
