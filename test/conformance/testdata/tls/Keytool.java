import java.io.FileOutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;

/** Writes the stores of the TLS matrix that Java makes, after openssl.sh. All calls of keytool share this JVM. */
public class Keytool {
    static final char[] PASSWORD = "secret1".toCharArray();

    static void keytool(String store, String type, String arguments) throws Exception {
        String line = arguments + " -noprompt -storepass secret1 -keystore " + store + " -storetype " + type;
        sun.security.tools.keytool.Main.main(line.split(" "));
    }

    static void copy(String from, String store, String type, String more) throws Exception {
        keytool(store, type, "-importkeystore -srcstorepass secret1 -srckeystore " + from + more);
    }

    static void trust(String store, String type) throws Exception {
        keytool(store, type, "-importcert -alias ca -file ca.crt");
    }

    public static void main(String[] args) throws Exception {
        System.setProperty("keystore.pkcs12.keyPbeIterationCount", "100");
        System.setProperty("keystore.pkcs12.certPbeIterationCount", "100");
        System.setProperty("keystore.pkcs12.macIterationCount", "100");
        System.setProperty("jdk.jceks.iterationCount", "10000");
        for (String type : new String[] {"jks", "jceks", "pkcs12"}) {
            copy("modern.p12", "all." + type, type, "");
            copy("rsa.p12", "all." + type, type, "");
            trust("all." + type, type);
            if (!type.equals("jks")) {
                keytool("all." + type, type, "-genseckey -alias secret -keyalg AES -keysize 128 -keypass secret1");
            }
            otherKeyPassword(type);
        }
        trust("trust.jks", "jks");
        Files.copy(Path.of("modern.p12"), Path.of("added.p12"));
        trust("added.p12", "pkcs12");
        for (String store : new String[] {"dsa.jks", "with-dsa.jks"}) {
            keytool(store, "jks", "-genkeypair -alias dsa -keyalg DSA -dname CN=localhost -keypass secret1");
        }
        copy("modern.p12", "with-dsa.jks", "jks", "");
        expiredAuthority();

        System.setProperty("keystore.pkcs12.certProtectionAlgorithm", "NONE");
        System.setProperty("keystore.pkcs12.macAlgorithm", "NONE");
        trust("open.p12", "pkcs12");
        System.setProperty("keystore.pkcs12.legacy", "");
        copy("modern.p12", "java8.p12", "pkcs12", "");
        trust("java8.p12", "pkcs12");
    }

    /** keytool does not write this for PKCS12, but other programs for stores do. */
    static void otherKeyPassword(String type) throws Exception {
        KeyStore from = KeyStore.getInstance(Path.of("modern.p12").toFile(), PASSWORD);
        KeyStore to = KeyStore.getInstance(type);
        to.load(null, null);
        to.setKeyEntry("node", from.getKey("node", PASSWORD), "secret2".toCharArray(), from.getCertificateChain("node"));
        try (FileOutputStream out = new FileOutputStream("two-passwords." + type)) {
            to.store(out, PASSWORD);
        }
    }

    static void expiredAuthority() throws Exception {
        String pair = "-genkeypair -keyalg EC -keypass secret1 -startdate -9d ";
        keytool("expired.jks", "jks", pair + "-alias ca -dname CN=expired -ext bc:c -validity 1");
        keytool("expired.jks", "jks", "-exportcert -rfc -alias ca -file expired-ca.crt");
        Files.copy(Path.of("expired.jks"), Path.of("outlives.jks"));
        keytool("outlives.jks", "jks", pair + "-alias node -dname CN=localhost -signer ca -validity 30");
        keytool("expired.jks", "jks", pair + "-alias node -dname CN=localhost -signer ca -validity 1");
        keytool("outlives.jks", "jks", "-delete -alias ca");
        keytool("expired.jks", "jks", "-delete -alias ca");
    }
}
