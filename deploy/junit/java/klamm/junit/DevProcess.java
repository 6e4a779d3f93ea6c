package klamm.junit;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/** One run of {@code klamm dev --control}. docs/reference/dev-control.md defines its protocol. */
final class DevProcess {
    final Map<String, String> greeting;
    private final Process process;
    private final PrintStream commands;
    private final Scanner answers;
    private final CompletableFuture<String> errors;
    private final long timeoutMs;

    /** Returns when all nodes serve clients. */
    DevProcess(List<String> options, Duration timeout) {
        timeoutMs = timeout.toMillis();
        var builder = new ProcessBuilder(Binary.path().toString(), "dev", "--ephemeral", "--free-ports", "--control");
        builder.command().addAll(options);
        try {
            process = builder.start();
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        commands = new PrintStream(process.getOutputStream(), true, UTF_8);
        answers = new Scanner(process.getInputStream(), UTF_8);
        errors = inThread(this::readErrors);
        greeting = nextAnswer("the cluster didn't start");
    }

    synchronized Map<String, String> ask(String command) {
        if (command.contains("\n")) {
            throw new IllegalArgumentException("the command contains a line break: " + command);
        }
        // A PrintStream ignores errors. If the process has ended, the missing answer reports why.
        commands.println(command);
        Map<String, String> answer = nextAnswer("the cluster didn't answer `" + command + "`");
        if (answer.containsKey("error")) {
            throw new IllegalStateException(answer.get("error"));
        }
        return answer;
    }

    void stop() {
        if (end() != 0) {
            throw new IllegalStateException("the cluster didn't stop cleanly\n" + errors.join());
        }
    }

    private Map<String, String> nextAnswer(String failure) {
        try {
            return inThread(this::readAnswer).orTimeout(timeoutMs, MILLISECONDS).join();
        } catch (CompletionException error) {
            // A late answer would be mistaken for that of the next command.
            end();
            String limit = error.getCause() instanceof TimeoutException ? " within " + timeoutMs + " ms" : "";
            throw new IllegalStateException(failure + limit + "\n" + errors.join(), error.getCause());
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

    private Map<String, String> readAnswer() {
        Map<String, String> answer = new HashMap<>();
        for (String line = answers.nextLine(); !line.isEmpty(); line = answers.nextLine()) {
            String[] pair = line.split("=", 2);
            answer.merge(pair[0], pair[1], (earlier, later) -> earlier + "\n" + later);
        }
        return answer;
    }

    private String readErrors() {
        try (var stream = process.getErrorStream()) {
            return new String(stream.readAllBytes(), UTF_8);
        } catch (IOException error) {
            return error.toString();
        }
    }

    /** A read blocks, so it must not occupy the common pool, which the test may need. */
    private static <T> CompletableFuture<T> inThread(Supplier<T> read) {
        return CompletableFuture.supplyAsync(read, task -> {
            Thread reader = new Thread(task, "klamm-output");
            reader.setDaemon(true);
            reader.start();
        });
    }
}
