import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;

/**
 * The Java clients of the soak test. They check what they read as they go, and need no more memory after a day than after a minute.
 *
 * <p>The argument is a file of client settings. These are the lines of the input:
 *
 * <pre>
 * rate BYTES      the bytes a second that the streams offer
 * replay          reads the streams from their start, unless a replay is still running
 * kerberos FILE   starts a further stream, whose clients have these settings
 * finish          stops writing, waits until the groups have every record, and closes all clients
 * audit           after `finish`: new clients compare all topics and groups with what was acknowledged
 * </pre>
 *
 * The output has `sample NAME=VALUE..` every second, `violation TEXT`, `error TEXT` for what a fault may explain,
 * `result TEXT`, `begun replay`, and `done COMMAND` after each of the last four commands.
 */
public final class Soak {
    private final Meter meter = new Meter();
    private final List<Stream> streams = new CopyOnWriteArrayList<>();
    private final Commits commits;
    private final Table table;
    private final Queue queue;
    private final Clients clients;

    private Soak(Clients clients) {
        this.clients = clients;
        // A batch below 128 KiB also goes to the journal, which doubles the load of the disks.
        streams.add(new Stream(clients, meter, new Stream.Shape("soak-hot", 0.9, 8_192, 16, 32 << 20, "consumer")));
        streams.add(new Stream(clients, meter, new Stream.Shape("soak-cold", 0.1, 1_024, 4, 512 << 10, "classic")));
        commits = new Commits(clients, "soak-cold");
        table = new Table(clients);
        queue = new Queue(clients);
    }

    public static void main(String[] arguments) throws Exception {
        int code = 0;
        try {
            new Soak(new Clients(Path.of(arguments[0]))).run();
        } catch (Exception error) {
            error.printStackTrace();
            code = 1;
        }
        // The clients' threads would keep the process alive.
        System.exit(code);
    }

    private void run() throws Exception {
        streams.forEach(Stream::start);
        commits.start();
        table.start();
        queue.start();
        clients.start("sampler", this::sample);
        Future<?> replay = null;
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ", 2);
            switch (words[0]) {
                case "rate" -> streams.forEach(stream -> stream.offer(Long.parseLong(words[1])));
                case "replay" -> {
                    if (replay == null || replay.isDone()) {
                        replay = clients.start("replay", this::replay);
                    }
                }
                case "kerberos" -> startKerberos(new Clients(Path.of(words[1])));
                case "finish" -> finish(replay);
                case "audit" -> audit();
                default -> throw new IllegalArgumentException(line);
            }
        }
    }

    /** Its passing member and its replays log in anew, with whatever ticket Java has renewed last. */
    private void startKerberos(Clients withTickets) {
        var stream = new Stream(withTickets, meter, new Stream.Shape("soak-kerberos", 0.002, 1_024, 4, 512 << 10, "consumer"));
        streams.add(stream);
        stream.start();
        System.out.println("done kerberos");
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
        streams.forEach(stream -> stream.clients.isFinishing = true);
        for (Stream stream : streams) {
            stream.finish();
        }
        commits.finish();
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
        commits.audit();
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
