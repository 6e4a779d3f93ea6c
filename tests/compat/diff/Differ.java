import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.apache.kafka.common.protocol.ApiKeys;

/**
 * `Differ recorded|live|record DIFFERENCES SCENARIOS..`: compares the responses of Klamm with those of Apache Kafka, field by field.
 * run.sh describes the modes, and passes these system properties:
 * <pre>
 * klamm, kafka    the bootstrap servers
 * only            the beginning of the names of the chosen scenarios
 * part            `secured`, `tiered`, `controllers` or nothing
 * users           the users who can log in
 * recordings      the folder of {@link Recordings}
 * kafka.version, node.properties, sources    for {@link Fingerprint}
 * </pre>
 */
public final class Differ {
    private static final String ONLY = System.getProperty("only", "");
    private static final String PART = (" " + System.getProperty("part", "")).stripTrailing();
    private static final boolean SECURED = PART.equals(" secured");

    private final Map<Path, List<Scenario>> files = new LinkedHashMap<>();
    private final Settings settings = new Settings();
    private final Findings findings;
    private final Recordings recordings = new Recordings(Path.of(System.getProperty("recordings")), System.getProperty("kafka.version"));
    private final Fingerprint fingerprint = new Fingerprint(System.getProperty("kafka.version"),
        Path.of(System.getProperty("node.properties")), Path.of(System.getProperty("sources")));
    private final Side klamm;

    public static void main(String[] args) throws Exception {
        Differ differ = new Differ(Path.of(args[1]), Stream.of(args).skip(2).map(Path::of).toList());
        boolean passed = args[0].equals("recorded") ? differ.compareRecorded() : differ.compareLive(args[0].equals("record"));
        System.exit(passed ? 0 : 1);
    }

    private Differ(Path differences, List<Path> scenarios) throws IOException {
        findings = new Findings(differences);
        for (Path file : scenarios) {
            files.put(file, Scenario.read(file));
        }
        klamm = new Side("Klamm", false, System.getProperty("klamm"), settings);
    }

    private boolean compareLive(boolean records) throws Exception {
        Side kafka = new Side("Apache Kafka", true, System.getProperty("kafka"), settings);
        Versions common = new Versions(kafka.versions, klamm.versions);
        kafka.makeInternalTopics();
        klamm.makeInternalTopics();
        LiveComparison comparison = new LiveComparison(kafka, klamm, settings, common, findings);
        Map<Path, List<Recordings.Recorded>> recorded = new LinkedHashMap<>();
        for (Path file : records ? neededFiles() : files.keySet()) {
            recorded.put(file, new ArrayList<>());
            for (Scenario scenario : files.get(file)) {
                if ((records || isChosen(scenario)) && isSupported(scenario, common)) {
                    long start = System.nanoTime();
                    recorded.get(file).add(new Recordings.Recorded(scenario.name(), fingerprint.of(scenario, common), comparison.compare(scenario)));
                    noteTime(scenario, start);
                }
            }
        }
        boolean passed = report(common);
        if (passed && records) {
            recordings.writeVersions(kafka.versions);
            for (Path file : recorded.keySet()) {
                recordings.write(file, recorded.get(file));
            }
            for (Path orphan : recordings.orphans(List.copyOf(files.keySet()))) {
                Files.delete(orphan);
            }
        }
        return passed;
    }

    private boolean compareRecorded() throws IOException {
        Map<ApiKeys, short[]> ofKafka = recordings.readVersions();
        if (ofKafka.isEmpty()) {
            return reportStale(List.of("there is no recording of Kafka " + System.getProperty("kafka.version")));
        }
        Versions common = new Versions(ofKafka, klamm.versions);
        Map<Scenario, Recordings.Recorded> recorded = new IdentityHashMap<>();
        List<String> stale = new ArrayList<>();
        for (Path file : neededFiles()) {
            match(file, common, recorded, stale);
        }
        recordings.orphans(List.copyOf(files.keySet())).forEach(orphan -> stale.add(orphan.getFileName() + " has no file of scenarios"));
        if (!stale.isEmpty()) {
            return reportStale(stale);
        }
        klamm.makeInternalTopics();
        RecordedComparison comparison = new RecordedComparison(klamm, common, findings);
        long left = recorded.keySet().stream().filter(Differ::isChosen).count();
        for (List<Scenario> scenarios : files.values()) {
            List<CompletableFuture<Void>> running = new ArrayList<>();
            for (Scenario scenario : scenarios) {
                if (left > 0 && recorded.containsKey(scenario)) {
                    left -= isChosen(scenario) ? 1 : 0;
                    long start = System.nanoTime();
                    running.add(comparison.compare(scenario, recorded.get(scenario), isChosen(scenario)).thenRun(() -> noteTime(scenario, start)));
                }
            }
            running.forEach(CompletableFuture::join);
        }
        return report(common);
    }

    /** Puts each scenario of `file` with its recording into `matched`, or the reason why it has none into `stale`. */
    private void match(Path file, Versions common, Map<Scenario, Recordings.Recorded> matched, List<String> stale) throws IOException {
        List<Recordings.Recorded> recorded = recordings.read(file);
        List<Scenario> scenarios = files.get(file);
        if (!recorded.stream().map(Recordings.Recorded::name).toList().equals(scenarios.stream().map(Scenario::name).toList())) {
            stale.add(file.getFileName() + ": scenarios were added, removed, renamed or moved");
            return;
        }
        List<String> changed = new ArrayList<>();
        for (int i = 0; i < scenarios.size(); i++) {
            Scenario scenario = scenarios.get(i);
            if (isSupported(scenario, common)) {
                matched.put(scenario, recorded.get(i));
                if (!recorded.get(i).hash().equals(fingerprint.of(scenario, common))) {
                    changed.add(scenario.name());
                }
            }
        }
        if (!changed.isEmpty()) {
            stale.add(file.getFileName() + ": the hash differs for " + String.join(", ", changed));
        }
    }

    private static boolean reportStale(List<String> reasons) {
        reasons.forEach(reason -> System.out.println("FAIL stale recording: " + reason));
        System.out.println("The hash covers the scenario's requests and their versions, the nodes' settings, Kafka's version, and the classes that "
            + "Fingerprint.java names.\nRecord again with `tests/compat/diff/run.sh --record" + PART
            + " [SCENARIO]`, and commit the recordings.\n0 passed, " + reasons.size() + " failed");
        return false;
    }

    private static boolean isChosen(Scenario scenario) {
        return scenario.name().startsWith(ONLY) || scenario.name().equals("setup");
    }

    /** The files up to the last with a chosen scenario. A response can show the state that any earlier scenario has left behind. */
    private List<Path> neededFiles() {
        List<Path> needed = new ArrayList<>(files.keySet());
        while (!needed.isEmpty() && files.get(needed.get(needed.size() - 1)).stream().noneMatch(Differ::isChosen)) {
            needed.remove(needed.size() - 1);
        }
        return needed;
    }

    private boolean isSupported(Scenario scenario, Versions common) {
        if (!common.supports(scenario)) {
            findings.fail(scenario.name() + ": one of its APIs isn't supported by both clusters");
        }
        return common.supports(scenario);
    }

    private boolean report(Versions common) {
        // Every API needs a check of its permissions.
        Set<ApiKeys> untested = new LinkedHashSet<>(common.apis());
        files.values().forEach(scenarios -> scenarios.forEach(scenario -> untested.remove(scenario.subject())));
        if (SECURED && !untested.isEmpty()) {
            findings.fail("no scenario has the subject " + untested);
        }
        return findings.report(ONLY.isEmpty());
    }

    private static void noteTime(Scenario scenario, long start) {
        String file = System.getenv("KLAMM_TIMES");
        if (file != null && !file.isEmpty()) {
            String name = "diff" + PART + ": " + scenario.name();
            String line = String.format(Locale.ROOT, "%.1f %s\n", (System.nanoTime() - start) / 1e9, name);
            try {
                Files.writeString(Path.of(file), line, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
            } catch (IOException failed) {
                throw new UncheckedIOException(failed);
            }
        }
    }
}
