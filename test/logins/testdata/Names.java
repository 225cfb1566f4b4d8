import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import javax.security.auth.x500.X500Principal;
import org.apache.kafka.common.security.kerberos.KerberosName;
import org.apache.kafka.common.security.kerberos.KerberosShortNamer;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

/** Prints a table of names again, with the answers of the JDK and of Apache Kafka in its last column. */
public class Names {
    public static void main(String[] args) throws Exception {
        for (String line : Files.readAllLines(Path.of(args[0]))) {
            String[] f = line.split("\t", -1);
            String name;
            try {
                name = switch (f[0]) {
                    case "subject" -> new X500Principal(HexFormat.of().parseHex(f[1])).getName();
                    case "certificate" -> SslPrincipalMapper.fromRules(f[1]).getName(f[2]);
                    default -> KerberosShortNamer.fromUnparsedRules("EXAMPLE.COM", List.of(f[1].split(",")))
                            .shortName(KerberosName.parse(f[2]));
                };
            } catch (java.io.IOException e) {
                name = "(refused)";
            }
            String row = String.join("\t", f[0], f[1], f[2], "<" + name.replace("\r", "␍") + ">\n");
            System.out.write(row.getBytes(StandardCharsets.UTF_8));
        }
        System.out.flush();
    }
}
