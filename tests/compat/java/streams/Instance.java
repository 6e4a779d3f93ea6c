import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/** An instance of the application, with its own process and state folder. */
final class Instance {
    private final Process process;
    private final List<String> lines = new ArrayList<>();
    private final Thread reader;

    Instance(String servers, String application, Path folder, String guarantee, String protocol) throws IOException {
        process = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(), "-Xmx192m",
            "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
            "-cp", System.getProperty("java.class.path"), "WordCount", servers, application, folder.toString(), guarantee, protocol)
            .redirectError(folder.resolveSibling(folder.getFileName() + ".log").toFile()).start();
        // Ends the process also if a check fails.
        Runtime.getRuntime().addShutdownHook(new Thread(process::destroyForcibly));
        reader = new Thread(this::read);
        reader.setDaemon(true);
        reader.start();
    }

    private void read() {
        try (var output = new BufferedReader(new InputStreamReader(process.getInputStream()))) {
            for (String line = output.readLine(); line != null; line = output.readLine()) {
                synchronized (lines) {
                    lines.add(line);
                }
            }
        } catch (IOException gone) {
            // The output ends with the process.
        }
    }

    boolean said(String line) {
        synchronized (lines) {
            return lines.contains(line);
        }
    }

    /** The partitions of a store that were restored from a changelog with records. */
    Set<String> restored(String store) {
        synchronized (lines) {
            return lines.stream().filter(line -> line.matches("restored " + store + " [0-9]+ [1-9][0-9]*"))
                .map(line -> line.split(" ")[2]).collect(Collectors.toSet());
        }
    }

    /** Asks an interactive query. Returns the last answer so far for this word, which may be that to an earlier query. */
    String query(String word) throws IOException {
        process.getOutputStream().write((word + "\n").getBytes(StandardCharsets.UTF_8));
        process.getOutputStream().flush();
        String start = "query " + word + " ";
        synchronized (lines) {
            return lines.stream().filter(line -> line.startsWith(start)).reduce(start, (older, newer) -> newer).substring(start.length());
        }
    }

    boolean runs() {
        return process.isAlive() && !said("state ERROR");
    }

    void terminate() throws InterruptedException {
        // Process.destroy would also close its output.
        process.toHandle().destroy();
        if (!process.waitFor(40, TimeUnit.SECONDS)) {
            throw new AssertionError("not closed within 40 s");
        }
        reader.join();
    }

    void kill() throws InterruptedException {
        process.destroyForcibly().waitFor();
    }
}
