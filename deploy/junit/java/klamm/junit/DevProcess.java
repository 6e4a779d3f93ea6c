package klamm.junit;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/** One run of {@code klamm dev}. A thread reads its output, so that the pipe never fills. */
final class DevProcess {
    private final Map<String, String> addresses = new ConcurrentHashMap<>();
    private final StringBuffer output = new StringBuffer();
    private final CompletableFuture<Boolean> ready = new CompletableFuture<>();
    private final Process process;
    private final long timeoutMs;

    /** Returns when all nodes serve clients, and the address {@code lastKey} is printed. */
    DevProcess(List<String> options, String lastKey, Duration timeout) {
        timeoutMs = timeout.toMillis();
        var builder = new ProcessBuilder(Binary.path().toString(), "dev", "--ephemeral", "--free-ports", "--quiet", "--stop-with-stdin");
        builder.command().addAll(options);
        try {
            process = builder.redirectErrorStream(true).start();
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        Thread reader = new Thread(() -> read(lastKey), "klamm-output");
        reader.setDaemon(true);
        reader.start();
        Boolean started = ready.completeOnTimeout(null, timeoutMs, MILLISECONDS).join();
        if (started == null || !started) {
            end();
            String limit = started == null ? " within " + timeoutMs + " ms" : "";
            throw new IllegalStateException("the cluster didn't start" + limit + "\n" + output);
        }
    }

    String address(String key) {
        return addresses.get(key);
    }

    void stop() {
        if (end() != 0) {
            throw new IllegalStateException("the cluster didn't stop cleanly\n" + output);
        }
    }

    private int end() {
        // Process.destroy() would also close the pipe that carries the error messages.
        process.toHandle().destroy();
        if (process.onExit().completeOnTimeout(process, timeoutMs, MILLISECONDS).join().isAlive()) {
            process.destroyForcibly();
        }
        return process.onExit().join().exitValue();
    }

    private void read(String lastKey) {
        try (Scanner lines = new Scanner(process.getInputStream(), UTF_8)) {
            while (lines.hasNextLine()) {
                String line = lines.nextLine();
                output.append(line).append('\n');
                String[] pair = line.split("=", 2);
                if (pair.length == 2) {
                    addresses.put(pair[0], pair[1]);
                }
                if (addresses.containsKey(lastKey)) {
                    ready.complete(true);
                }
            }
        }
        ready.complete(false);
    }
}
