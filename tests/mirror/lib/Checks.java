import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.common.errors.RetriableException;

/** Steps, assertions and waits. */
final class Checks {
    static final Path REPOSITORY = Path.of(System.getProperty("repository"));
    /** The limit of every wait. It only ends a run that hangs. */
    static final Duration PATIENCE = Duration.ofMinutes(3);

    interface Action {
        void run() throws Exception;
    }

    /** Runs a whole program, and ends the JVM together with the processes that it has started. */
    static void program(Action action) {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> kill(ProcessHandle.current().descendants().toList())));
        runOrExit(action);
        System.exit(0);
    }

    /** A failure of the thread ends the program. */
    static Thread background(Action action) {
        Thread thread = new Thread(() -> runOrExit(action));
        thread.start();
        return thread;
    }

    private static void runOrExit(Action action) {
        try {
            action.run();
        } catch (Throwable failure) {
            System.out.print("FAIL ");
            failure.printStackTrace(System.out);
            System.exit(1);
        }
    }

    static void kill(List<ProcessHandle> processes) {
        processes.forEach(ProcessHandle::destroyForcibly);
    }

    static void step(String name, Action action) throws Exception {
        long start = System.nanoTime();
        action.run();
        System.out.printf("ok %s (%.0f s)%n", name, secondsSince(start));
    }

    static double secondsSince(long nanos) {
        return (System.nanoTime() - nanos) / 1e9;
    }

    static void require(boolean holds, String otherwise) {
        if (!holds) throw new AssertionError(otherwise);
    }

    static <T> void same(String what, List<T> expected, List<T> found) {
        int at = Arrays.mismatch(expected.toArray(), found.toArray());
        if (at < 0) return;
        throw new AssertionError("%s: expected %d items, found %d. From item %d on, expected %s, found %s".formatted(what,
            expected.size(), found.size(), at, expected.stream().skip(at).limit(3).toList(), found.stream().skip(at).limit(3).toList()));
    }

    /** Polls the condition. A retriable error of the admin client counts as "not yet". */
    static void await(String what, Callable<Boolean> condition) throws Exception {
        Exception last = null;
        for (long start = System.nanoTime(); secondsSince(start) < PATIENCE.toSeconds(); Thread.sleep(50)) {
            try {
                if (condition.call()) return;
            } catch (ExecutionException error) {
                if (!(error.getCause() instanceof RetriableException)) throw error;
                last = error;
            }
        }
        throw new AssertionError("timed out waiting until " + what, last);
    }
}
