import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.ProducerRecord;

/** `Bench SERVERS JARS WORD..`: `klamm mirror` and then MirrorMaker 2 copy from one Kafka node to the same three Klamm nodes. */
final class Bench {
    static final String VALUE = "x".repeat(1024);
    private static final List<String> PARTS = List.of("throughput", "lag", "kill", "cutover"), COPIERS = List.of("klamm", "mm2");
    private final List<String> parts, copiers;
    private final boolean isSmall;
    private final int backlog, rate, warmUpSeconds, seconds;
    private final Cluster source;
    private final Klamm target;
    /** The cells by row and copier. */
    private final Map<String, Map<String, String>> table = new LinkedHashMap<>();
    private double idleMegabytes, peakMegabytes;

    private record Sample(long nanos, long records, double nodesCpu, double ownCpu) {}

    public static void main(String[] arguments) {
        Locale.setDefault(Locale.ROOT);
        Checks.program(() -> new Bench(arguments[0], List.of(arguments)).run(arguments[1]));
    }

    private Bench(String servers, List<String> words) throws Exception {
        parts = chosen(PARTS, words);
        copiers = chosen(COPIERS, words);
        isSmall = words.contains("--small");
        backlog = isSmall ? 30_000 : 1_500_000;
        rate = isSmall ? 200 : 2000;
        // Kafka's compiler threads take most of a core for a while after each new kind of load.
        warmUpSeconds = isSmall ? 1 : 40;
        seconds = isSmall ? 2 : 10;
        source = new Cluster(servers, "");
        target = new Klamm("klamm", "");
    }

    private static List<String> chosen(List<String> all, List<String> words) {
        return Collections.disjoint(all, words) ? all : all.stream().filter(words::contains).toList();
    }

    private void run(String jars) throws Exception {
        source.awaitBrokers();
        if (parts.contains("throughput")) Checks.step("the source has the backlog", this::fill);
        if (parts.contains("lag")) warmUp();
        idleMegabytes = megabytes(target.nodes());
        KlammMirror mirror = new KlammMirror(source, target);
        for (String name : parts.equals(List.of("cutover")) ? List.<String>of() : copiers) {
            measure(name, name.equals("klamm") ? mirror : new MirrorMaker(source, target.cluster, jars, isSmall));
        }
        if (parts.contains("cutover") && copiers.contains("klamm")) Checks.step("klamm: cutover", () -> cutover(mirror));
        System.out.printf("%n| from one Kafka node to three Klamm nodes | MirrorMaker 2 | `klamm mirror` |%n| --- | --- | --- |%n");
        table.forEach((row, cells) -> System.out.printf("| %s | %s | %s |%n", row, cells.getOrDefault("mm2", ""), cells.getOrDefault("klamm", "")));
        System.out.printf("%nThe warm-ups are a third of the backlog, and %d s for the lag. MirrorMaker's settings are in %s.%n",
            warmUpSeconds, MirrorMaker.SETTINGS);
        if (isSmall) System.out.println("With --small, the figures aren't valid.");
    }

    private void note(String row, String copier, String format, Object... values) {
        table.computeIfAbsent(row, key -> new HashMap<>()).put(copier, format.formatted(values));
        System.out.printf("   %s: %s%n", row, format.formatted(values));
    }

    private void fill() throws Exception {
        source.create("backlog", 12, Map.of());
        new Shell(Map.of()).run("klamm bench produce --topic backlog --size 1024 --idempotence --count " + backlog + " -b " + source.servers);
        // Otherwise the first copier would pay for the source's cold code.
        new Shell(Map.of()).run("klamm bench consume --topic backlog -b " + source.servers);
    }

    private void warmUp() throws Exception {
        source.create("direct", 6, Map.of());
        double[] lags = new Traffic(rate, seconds / 2, seconds).lags(source, "direct", source, "direct", () -> {});
        System.out.printf("a consumer of the source itself has a lag of %.1f ms, p99 %.1f ms%n", lags[lags.length / 2], lags[lags.length * 99 / 100]);
    }

    private void measure(String name, Copier copier) throws Exception {
        String topic = "live-" + name, copy = copier.copyOf(topic);
        source.create(topic, 6, Map.of());
        flushFiles();
        // Room for three replicas, and for the copier itself.
        var memory = WarmMemory.prepare((parts.contains("throughput") ? backlog : rate * (warmUpSeconds + seconds)) * 4L * VALUE.length());
        copier.start("backlog|" + topic);
        if (parts.contains("throughput")) Checks.step(name + ": throughput", () -> throughput(name, copier));
        target.cluster.awaitInSync(copy);
        flushFiles();
        if (parts.contains("lag")) Checks.step(name + ": lag", () -> {
            double[] lags = new Traffic(rate, warmUpSeconds, seconds).lags(source, topic, target.cluster, copy, () -> {});
            note("lag at %,d records/s: median, p99".formatted(rate), name, "%.1f ms, %.1f ms", lags[lags.length / 2], lags[lags.length * 99 / 100]);
        });
        if (parts.contains("kill")) Checks.step(name + ": kill", () -> {
            double[] lags = new Traffic(rate, 1, 2).lags(source, topic, target.cluster, copy, copier.fetcher(topic)::destroyForcibly);
            note("longest lag after `kill -9` of a fetching process", name, "%.2f s", lags[lags.length - 1] / 1000);
            target.cluster.awaitInSync(copy);
        });
        copier.stop();
        memory.close();
    }

    /** One part's dirty pages must not slow down the next part. */
    private void flushFiles() throws Exception {
        if (!isSmall) new Shell(Map.of()).run("sync --file-system .");
    }

    private void throughput(String name, Copier copier) throws Exception {
        target.cluster.awaitInSync(copier.copyOf("backlog"));
        peakMegabytes = 0;
        Sample first = awaitCopied(copier, backlog / 3), last = awaitCopied(copier, backlog);
        Checks.require(isSmall || first.records < backlog * 2 / 3, "the backlog is too small for this machine");
        double gigabytes = (last.records - first.records) * 1024 / 1e9;
        double nodes = (last.nodesCpu - first.nodesCpu) / gigabytes, own = (last.ownCpu - first.ownCpu) / gigabytes;
        note("throughput, 1 KiB records", name, "%.0f MB/s", gigabytes * 1e12 / (last.nanos - first.nanos));
        note("CPU for 1 GB (of that, the three nodes)", name, "%.1f s (%.1f)", nodes + own, nodes);
        note("peak private memory above three idle nodes", name, "%.0f MB", peakMegabytes - idleMegabytes);
    }

    /** Counts the records below the target's high watermarks, so all three replicas have them. */
    private Sample awaitCopied(Copier copier, long goal) throws Exception {
        var partitions = target.cluster.partitions(copier.copyOf("backlog"));
        var nodes = target.nodes();
        AtomicLong copied = new AtomicLong();
        Checks.await(goal + " records are copied", () -> {
            peakMegabytes = Math.max(peakMegabytes, megabytes(nodes) + megabytes(copier.processes()));
            copied.set(target.cluster.sum(partitions, OffsetSpec.latest()));
            return copied.get() >= goal;
        });
        return new Sample(System.nanoTime(), copied.get(), cpuSeconds(nodes), cpuSeconds(copier.processes()));
    }

    private void cutover(KlammMirror mirror) throws Exception {
        int count = isSmall ? 50 : 1000;
        IntFunction<ProducerRecord<String, String>> record = n -> new ProducerRecord<>("wide", n, null, VALUE);
        source.create("wide", count, Map.of());
        try (var producer = source.producer()) {
            Cluster.send(producer, count, record);
        }
        var offsets = source.partitions("wide").stream().collect(Collectors.toMap(partition -> partition, partition -> new OffsetAndMetadata(1)));
        source.admin().alterConsumerGroupOffsets("readers", offsets).all().get();
        mirror.start("wide");
        Checks.await("nothing is missing", () -> new Shell(target.variables).succeeds("klamm mirror check bench"));
        flushFiles();
        try (var producer = target.cluster.producer("retry.backoff.ms=10")) {
            long start = System.nanoTime();
            mirror.command("stop bench --quiet-for 0s");
            note("`stop` of %,d quiet partitions".formatted(count), "klamm", "%.2f s", Checks.secondsSince(start));
            Cluster.send(producer, count, record);
            note("the same, until each has acknowledged a new record", "klamm", "%.2f s", Checks.secondsSince(start));
        }
    }

    private static double cpuSeconds(List<ProcessHandle> processes) {
        return processes.stream().mapToLong(process -> process.info().totalCpuDuration().orElseThrow().toMillis()).sum() / 1e3;
    }

    private static double megabytes(List<ProcessHandle> processes) throws IOException {
        long kibibytes = 0;
        for (ProcessHandle process : processes) {
            for (String line : Files.readAllLines(Path.of("/proc/" + process.pid() + "/status"))) {
                if (line.startsWith("RssAnon:")) kibibytes += Long.parseLong(line.replaceAll("\\D", ""));
            }
        }
        return kibibytes * 1024 / 1e6;
    }
}
