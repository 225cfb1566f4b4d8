package shim;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import javassist.CannotCompileException;
import javassist.CtClass;
import javassist.CtMethod;
import javassist.NotFoundException;
import javassist.expr.ExprEditor;
import javassist.expr.FieldAccess;
import javassist.expr.MethodCall;

/** Changes to classes, by the name of the class. Source is in Javassist's dialect: $0 is this, and $_ the result. */
final class Edits {
    static final String TEST_KIT = "org.apache.kafka.common.test.";

    interface Edit {
        void apply(CtClass type) throws CannotCompileException, NotFoundException;
    }

    private final Map<String, List<Edit>> byClass = new HashMap<>();

    List<Edit> of(String className) {
        return byClass.getOrDefault(className, List.of());
    }

    void add(String className, Edit edit) {
        byClass.computeIfAbsent(className, name -> new ArrayList<>()).add(edit);
    }

    void body(String className, String method, String source) {
        add(className, type -> type.getDeclaredMethod(method).setBody(source));
    }

    void before(String className, String method, String source) {
        add(className, type -> type.getDeclaredMethod(method).insertBefore(source));
    }

    void after(String className, String method, String source) {
        add(className, type -> type.getDeclaredMethod(method).insertAfter(source));
    }

    /** Replaces the calls that the class makes of a method, which is named as in "System.setOut". */
    void calls(String className, String callee, String source) {
        add(className, type -> replaceCalls(type, callee, source));
    }

    static void replaceCalls(CtClass type, String callee, String source) throws CannotCompileException {
        type.instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                String called = call.getClassName() + "." + call.getMethodName();
                if (called.endsWith("." + callee)) {
                    call.replace(source);
                }
            }
        });
    }

    /** Gives each lane its own copy of the static fields whose names have that ending. */
    void fieldsByLane(String className, String ending, String initial) {
        ExprEditor editor = new ExprEditor() {
            @Override
            public void edit(FieldAccess access) throws CannotCompileException {
                String name = access.getFieldName();
                if (!name.endsWith(ending)) {
                    return;
                }
                if (access.isWriter()) {
                    access.replace("shim.Lane.current().setField(\"%s\", $1);".formatted(name));
                } else {
                    access.replace("$_ = ($r) shim.Lane.current().field(\"%s\", %s);".formatted(name, initial));
                }
            }
        };
        add(className, type -> {
            for (CtMethod method : type.getDeclaredMethods()) {
                method.instrument(editor);
            }
        });
    }
}
