package shim;

import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.NoSuchAlgorithmException;

/** Keys for the tests' certificates. Making one costs more than most tests, so each lane takes them from one ring. */
public final class RsaKeys {
    /** More than a test takes, so that its keys differ. */
    private static final KeyPair[] RING = new KeyPair[16];

    private RsaKeys() {}

    public static synchronized KeyPair next() throws NoSuchAlgorithmException {
        int index = Lane.current().keysTaken.getAndIncrement() % RING.length;
        if (RING[index] == null) {
            KeyPairGenerator generator = KeyPairGenerator.getInstance("RSA");
            generator.initialize(1024); // Java without its optimizing compiler is slow with longer keys.
            RING[index] = generator.generateKeyPair();
        }
        return RING[index];
    }
}
