import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts the image with the module for Java, and runs a client with its address. scripts/images.sh runs it. */
public class Start {
    public static void main(String[] args) throws Exception {
        var image = DockerImageName.parse("tidemark-compat").asCompatibleSubstituteFor("apache/kafka");
        int exitCode;
        try (var kafka = new KafkaContainer(image)) {
            kafka.start();
            exitCode = new ProcessBuilder(args[0], kafka.getBootstrapServers()).inheritIO().start().waitFor();
        }
        System.exit(exitCode);
    }
}
