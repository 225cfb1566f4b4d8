package io.tidemark.reporter;

import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Bean;

/** Makes every Kafka listener of a Spring Boot application report what it has finished. */
@AutoConfiguration
@ConditionalOnClass(name = "org.springframework.kafka.listener.AbstractMessageListenerContainer")
@ConditionalOnProperty(name = "tidemark.reporter.enabled", matchIfMissing = true)
public final class ReporterAutoConfiguration {
    ReporterAutoConfiguration() { }

    @Bean
    Containers tidemarkReporterContainers(ListableBeanFactory beans) {
        return new Containers(beans);
    }

    @Bean
    @ConditionalOnProperty(name = "tidemark.reporter.follow-tasks", matchIfMissing = true)
    static Workers tidemarkReporterWorkers() {
        return new Workers();
    }
}
