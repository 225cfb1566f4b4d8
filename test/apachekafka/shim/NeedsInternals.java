package shim;

/** A test wants a part of Kafka's broker that no view has. It is an Error, because waiting loops swallow exceptions. */
public final class NeedsInternals extends Error {
    private static final long serialVersionUID = 1;

    public NeedsInternals(String what) {
        super(what);
    }
}
