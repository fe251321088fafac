import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.UUID;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Runs one program, and prints its result as one line. The arguments are its class, its name and the server's address.
 */
public class Main {
    private static final int LIMIT_SECONDS = 1_200;
    private static final int REASON_LENGTH_MAX = 400;

    /** Thrown by a program if something that it needs isn't installed. */
    static class NotRun extends Exception {
        NotRun(String needs) {
            super(needs);
        }
    }

    public static void main(String[] args) throws Exception {
        String name = args[1];
        PrintStream out = System.out;
        System.setOut(System.err);
        Method method = Arrays.stream(Class.forName(args[0]).getDeclaredMethods())
                            .filter(each
                                -> each.isAnnotationPresent(Program.class)
                                    && each.getAnnotation(Program.class).value().equals(name))
                            .findFirst()
                            .orElseThrow();
        Server server = new Server(args[2], name + "-" + UUID.randomUUID().toString().substring(0, 6));
        FutureTask<String> task = new FutureTask<>(() -> run(method, name, server));
        new Thread(task, "program").start();
        try {
            out.println(task.get(LIMIT_SECONDS, TimeUnit.SECONDS));
        } catch (TimeoutException e) {
            out.println("WRONG " + name + ": it didn't end within " + LIMIT_SECONDS + " s");
        }
        ProcessHandle.current().descendants().forEach(ProcessHandle::destroyForcibly);
        server.deleteTopics();
        Runtime.getRuntime().halt(0);
    }

    private static String run(Method method, String name, Server server) throws IllegalAccessException {
        try {
            method.invoke(null, server);
            return "RIGHT " + name;
        } catch (InvocationTargetException e) {
            if (e.getCause() instanceof NotRun) {
                return "not run " + name + ": needs " + e.getCause().getMessage();
            }
            e.getCause().printStackTrace();
            String reason = reason(e.getCause()).replaceAll("\\s+", " ");
            return "WRONG " + name + ": " + reason.substring(0, Math.min(reason.length(), REASON_LENGTH_MAX));
        }
    }

    static String reason(Throwable error) {
        if (error instanceof AssertionError) {
            return error.getMessage();
        }
        return error.getCause() == null ? error.getClass().getSimpleName() + ": " + error.getMessage()
                                        : reason(error.getCause());
    }
}
