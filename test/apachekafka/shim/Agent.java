package shim;

import java.io.ByteArrayInputStream;
import java.lang.instrument.ClassFileTransformer;
import java.lang.instrument.Instrumentation;
import java.security.ProtectionDomain;
import java.util.ArrayList;
import java.util.List;
import javassist.ClassPool;
import javassist.CtClass;

/** Rewrites a few of Kafka's classes as they load, so that each embedded server is a Tidemark process. */
public final class Agent implements ClassFileTransformer {
    private final Edits edits = new Edits();
    private final ClassPool pool = new ClassPool(true);

    public static void premain(String args, Instrumentation jvm) {
        jvm.addTransformer(new Agent());
    }

    private Agent() {
        LaneEdits.addTo(edits);
        if (Options.onTidemark()) {
            ServerEdits.addTo(edits);
        }
    }

    @Override
    public byte[] transform(ClassLoader loader, String path, Class<?> again, ProtectionDomain domain, byte[] code) {
        if (again != null || path == null || !(path.startsWith("kafka/") || path.startsWith("org/"))) {
            return null;
        }
        List<Edits.Edit> wanted = new ArrayList<>(edits.of(path.replace('/', '.')));
        if (LaneEdits.capturesOutput(path, code)) {
            wanted.add(LaneEdits::captureOnlyOwnOutput);
        }
        if (wanted.isEmpty()) {
            return null;
        }
        try {
            return rewrite(code, wanted);
        } catch (Throwable e) { // The JVM would ignore this, and then test Kafka in the place of Tidemark.
            Runner.abort("cannot rewrite " + path, e);
            return null;
        }
    }

    private synchronized byte[] rewrite(byte[] code, List<Edits.Edit> wanted) throws Exception {
        CtClass type = pool.makeClass(new ByteArrayInputStream(code), false);
        for (Edits.Edit edit : wanted) {
            edit.apply(type);
        }
        return type.toBytecode();
    }
}
