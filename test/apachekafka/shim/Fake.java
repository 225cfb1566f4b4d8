package shim;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import javassist.util.proxy.Proxy;
import javassist.util.proxy.ProxyFactory;
import org.objenesis.ObjenesisStd;

/**
 * Makes an object of one of Kafka's types from a view: an object of ours with methods of the same names. Views cannot
 * extend those types, whose constructors would start the real thing.
 */
public final class Fake {
    private static final Map<Class<?>, Class<?>> SUBCLASSES = new ConcurrentHashMap<>();
    private static final ObjenesisStd ALLOCATOR = new ObjenesisStd();

    /** A class whose methods Fake calls by their names. So they seem unused, and may ignore their arguments. */
    public interface View {}

    private Fake() {}

    static <T> T of(Class<T> type, View view) {
        Class<?> subclass = SUBCLASSES.computeIfAbsent(type, Fake::subclassOf);
        Proxy fake = (Proxy) ALLOCATOR.newInstance(subclass);
        fake.setHandler((self, method, original, args) -> {
            if (method.getName().equals("toString")) {
                return type.getSimpleName();
            }
            return call(view, type.getSimpleName(), method.getName(), args, method.getReturnType());
        });
        return type.cast(fake);
    }

    /** Calls the view's method of that name for those arguments. If it returns a view, that becomes a fake in turn. */
    public static Object call(View view, String owner, String name, Object[] args, Class<?> returns) throws Throwable {
        Method method = Stream.of(view.getClass().getDeclaredMethods())
            .filter(candidate -> candidate.getName().equals(name) && accepts(candidate, args))
            .findAny()
            .orElseThrow(() -> new NeedsInternals(owner + "." + name));
        try {
            Object result = method.invoke(view, args);
            return result instanceof View part ? of(returns, part) : result;
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }

    private static boolean accepts(Method method, Object[] args) {
        Class<?>[] types = method.getParameterTypes();
        IntPredicate fits = i -> args[i] == null || types[i].isPrimitive() || types[i].isInstance(args[i]);
        return types.length == args.length && IntStream.range(0, args.length).allMatch(fits);
    }

    private static Class<?> subclassOf(Class<?> type) {
        ProxyFactory factory = new ProxyFactory();
        if (type.isInterface()) {
            factory.setInterfaces(new Class<?>[] {type});
        } else {
            factory.setSuperclass(type);
        }
        factory.setFilter(method -> {
            boolean isDefaultArgument = method.getName().contains("$default$"); // of Scala
            return method.getDeclaringClass() != Object.class && !isDefaultArgument;
        });
        return factory.createClass();
    }
}
