import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Future;

/**
 * The Java clients of the soak test. They check what they read as they go, and need no more memory after a day than after a minute.
 *
 * <p>The argument is a file of client settings. These are the lines of the input:
 *
 * <pre>
 * rate BYTES   the bytes a second that the streams offer
 * replay       reads the streams from their start, unless a replay is still running
 * finish       stops writing, waits until the groups have every record, and closes all clients
 * audit        after `finish`: new clients compare all topics and groups with what was acknowledged
 * </pre>
 *
 * The output has `sample NAME=VALUE..` every second, `violation TEXT`, `error TEXT` for what a fault may explain,
 * `result TEXT`, `begun replay`, and `done COMMAND` after each of the last three commands.
 */
public final class Soak {
    private final Meter meter = new Meter();
    private final List<Stream> streams;
    private final Table table;
    private final Queue queue;
    private final Clients clients;

    private Soak(Clients clients) {
        this.clients = clients;
        streams = List.of(
            new Stream(clients, meter, new Stream.Shape("soak-hot", 0.9, 8_192, 15, 32 << 20, "consumer")),
            new Stream(clients, meter, new Stream.Shape("soak-cold", 0.1, 1_024, 4, 512 << 10, "classic")));
        table = new Table(clients);
        queue = new Queue(clients);
    }

    public static void main(String[] arguments) throws Exception {
        new Soak(new Clients(Path.of(arguments[0]))).run();
        System.exit(0);
    }

    private void run() throws Exception {
        streams.forEach(Stream::start);
        table.start();
        queue.start();
        clients.start("sampler", this::sample);
        Future<?> replay = null;
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            switch (words[0]) {
                case "rate" -> streams.forEach(stream -> stream.offer(Long.parseLong(words[1])));
                case "replay" -> {
                    if (replay == null || replay.isDone()) {
                        replay = clients.start("replay", this::replay);
                    }
                }
                case "finish" -> finish(replay);
                case "audit" -> audit();
                default -> throw new IllegalArgumentException(line);
            }
        }
    }

    private void replay() throws Exception {
        System.out.println("begun replay");
        table.readAll();
        for (Stream stream : streams) {
            stream.replay(() -> clients.isFinishing);
        }
        System.out.println("done replay");
    }

    private void finish(Future<?> replay) throws Exception {
        clients.isFinishing = true;
        for (Stream stream : streams) {
            stream.finish();
        }
        table.finish();
        queue.finish();
        if (replay != null) {
            replay.get();
        }
        System.out.println("done finish");
    }

    private void audit() throws Exception {
        for (Stream stream : streams) {
            stream.audit();
        }
        table.audit();
        queue.audit();
        System.out.println("done audit");
    }

    private void sample() throws InterruptedException {
        while (true) {
            Thread.sleep(1_000);
            double write = streams.stream().mapToDouble(Stream::writeWait).max().orElseThrow();
            double read = streams.stream().mapToDouble(Stream::readWait).max().orElseThrow();
            String line = "sample %s write-wait=%.1f read-wait=%.1f transaction-wait=%.1f queue-wait=%.1f";
            System.out.println(String.format(Locale.ROOT, line, meter.take(), write, read, table.commitWait(), queue.deliveryWait()));
        }
    }
}
