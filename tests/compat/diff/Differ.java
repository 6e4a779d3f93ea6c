import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.regex.Pattern;
import org.apache.kafka.common.protocol.ApiKeys;

/**
 * `Differ KAFKA KLAMM DIFFERENCES SCENARIOS..`: sends the same requests to both clusters, and compares the responses field by field.
 * If a difference isn't listed, the scenario runs a second time, under other names. The difference is no failure if Klamm responds the
 * same way both times, and Kafka's second response is equal to Klamm's. Then only Kafka's responses vary.
 */
public final class Differ {
    /** A line of differences.txt: `SCENARIO API PATH = reason`. In the first three words, `*` stands for any text and `?` for a digit. */
    private static final class Known {
        private final Pattern pattern;
        private final String line;
        /** Whether the difference doesn't occur in every run. */
        private final boolean may;
        private int met = 0;

        Known(String line) {
            this.line = line;
            this.may = line.startsWith("? ");
            String[] words = line.substring(may ? 2 : 0, line.indexOf(" = ")).trim().split(" +");
            this.pattern = Pattern.compile(glob(words[0]) + " " + glob(words[1]) + " " + glob(words[2]));
        }

        private static String glob(String words) {
            return Pattern.quote(words).replace("*", "\\E.*\\Q").replace("?", "\\E\\d\\Q");
        }
    }

    public static void main(String[] args) throws Exception {
        Settings settings = new Settings();
        Side kafka = new Side("Apache Kafka", true, args[0], settings);
        Side klamm = new Side("Klamm", false, args[1], settings);
        List<Known> known = new ArrayList<>();
        for (String line : Files.readAllLines(Path.of(args[2]))) {
            if (!line.isBlank() && !line.startsWith("#")) {
                known.add(new Known(line));
            }
        }
        new Differ(kafka, klamm, settings, known).tell(args);
    }

    private final Side kafka;
    private final Side klamm;
    private final Settings settings;
    private final List<Known> known;
    private final Map<ApiKeys, Short> common = new HashMap<>();
    /** Daemon threads, so that an error in the main thread ends the program. */
    private final ExecutorService both = Executors.newFixedThreadPool(2, task -> {
        Thread thread = new Thread(task);
        thread.setDaemon(true);
        return thread;
    });
    /** Differences, with the steps and versions in which they occurred. */
    private final Map<Difference, Set<String>> found = new LinkedHashMap<>();
    private int answers = 0;
    private int runs = 0;
    private int broken = 0;
    private int unsteady = 0;

    private Differ(Side kafka, Side klamm, Settings settings, List<Known> known) {
        this.kafka = kafka;
        this.klamm = klamm;
        this.settings = settings;
        this.known = known;
        kafka.versions.forEach((api, range) -> {
            if (klamm.versions.containsKey(api)) {
                common.put(api, (short) Math.min(range[1], klamm.versions.get(api)[1]));
            }
        });
    }

    /** The responses of both clusters to one run of a scenario. */
    private record Telling(List<Side.Answer> kafka, List<Side.Answer> klamm) { }

    /** `where` is `SCENARIO API PATH`. */
    private record Difference(String where, String kafka, String klamm) { }

    private void tell(String[] args) throws Exception {
        kafka.makeInternalTopics();
        klamm.makeInternalTopics();
        String only = System.getProperty("only", "");
        Set<ApiKeys> untested = new LinkedHashSet<>(common.keySet());
        for (int file = 3; file < args.length; file++) {
            for (Scenario scenario : Scenario.read(Path.of(args[file]))) {
                if (scenario.name().startsWith(only) || scenario.name().equals("setup")) {
                    tell(scenario);
                }
                untested.remove(scenario.subject());
            }
        }
        // Every API needs a check of its permissions.
        if (System.getProperty("users") != null && !untested.isEmpty()) {
            System.out.println("FAIL no scenario has the subject " + untested);
            broken++;
        }
        report(only.isEmpty());
    }

    private void tell(Scenario scenario) throws Exception {
        ApiKeys subject = scenario.subject();
        if (subject != null && !common.containsKey(subject)) {
            System.out.println("FAIL " + scenario.name() + ": " + subject + " isn't supported by both clusters");
            broken++;
            return;
        }
        // ApiVersions lists Produce from version 0 for old clients, but brokers only support it from version 3.
        int first = subject == null ? 0 : Math.max(Math.max(kafka.versions.get(subject)[0], klamm.versions.get(subject)[0]),
            subject.oldestVersion());
        int last = subject == null ? 0 : common.get(subject);
        for (int version = first; version <= last; version++) {
            runs++;
            Telling told = telling(scenario, (short) version, "v" + version);
            if (told == null) {
                broken++;
                continue;
            }
            answers += told.kafka().size();
            Map<Difference, Set<String>> differences = compare(scenario, version, told.kafka(), told.klamm());
            if (hasUnlisted(differences)) {
                Telling again = telling(scenario, (short) version, "v" + version + "again");
                if (again != null && isOfKafkaAlone(scenario, version, told, again)) {
                    unsteady++;
                    differences = compare(scenario, version, again.kafka(), again.klamm());
                }
            }
            differences.forEach((difference, places) -> found.computeIfAbsent(difference, none -> new LinkedHashSet<>()).addAll(places));
        }
    }

    /** Null if the scenario failed on one of the clusters. */
    private Telling telling(Scenario scenario, short version, String called) throws Exception {
        settings.clear();
        Future<List<Side.Answer>> left = both.submit(() -> kafka.run(scenario, version, called, common));
        Future<List<Side.Answer>> right = both.submit(() -> klamm.run(scenario, version, called, common));
        try {
            return new Telling(left.get(), right.get());
        } catch (ExecutionException failed) {
            System.out.println("FAIL " + scenario.name() + ": " + failed.getCause().getMessage());
            if (!(failed.getCause() instanceof IllegalStateException)) {
                failed.printStackTrace(System.out);
            }
            kafka.close();
            klamm.close();
            return null;
        }
    }

    private boolean isOfKafkaAlone(Scenario scenario, int version, Telling told, Telling again) {
        if (!compare(scenario, version, told.klamm(), again.klamm()).isEmpty()
            || hasUnlisted(compare(scenario, version, again.kafka(), again.klamm()))) {
            return false;
        }
        compare(scenario, version, told.kafka(), again.kafka()).keySet().forEach(difference -> System.out.println("UNSTEADY "
            + difference.where() + " at " + version + "\n     Apache Kafka, first:  " + difference.kafka()
            + "\n     Apache Kafka, second: " + difference.klamm()));
        return true;
    }

    private Known listed(Difference difference) {
        return known.stream().filter(entry -> entry.pattern.matcher(difference.where()).matches()).findFirst().orElse(null);
    }

    private boolean hasUnlisted(Map<Difference, Set<String>> differences) {
        return differences.keySet().stream().anyMatch(difference -> listed(difference) == null);
    }

    private void report(boolean all) {
        int unlisted = 0;
        for (Map.Entry<Difference, Set<String>> entry : found.entrySet()) {
            Difference difference = entry.getKey();
            Known reason = listed(difference);
            if (reason == null) {
                unlisted++;
                System.out.println("DIFF " + difference.where() + " (" + String.join("; ", entry.getValue()) + ")\n     Apache Kafka: "
                    + difference.kafka() + "\n     Klamm:        " + difference.klamm());
            } else {
                reason.met++;
            }
        }
        if (all) {
            for (Known entry : known) {
                if (entry.met == 0 && !entry.may) {
                    unlisted++;
                    System.out.println("DIFF listed, but didn't occur: " + entry.line);
                }
            }
        }
        System.out.println(answers + " answers of " + runs + " runs of scenarios: " + found.size() + " differences, " + unlisted
            + " of them not listed; " + unsteady + " runs in which only Kafka's responses varied; " + broken + " runs failed");
        System.out.println((answers - Math.min(answers, unlisted)) + " passed, " + (unlisted + broken) + " failed");
        System.exit(unlisted == 0 && broken == 0 && answers > 0 ? 0 : 1);
    }

    private static Map<Difference, Set<String>> compare(Scenario scenario, int version, List<Side.Answer> kafka, List<Side.Answer> klamm) {
        Map<Difference, Set<String>> found = new LinkedHashMap<>();
        if (kafka.size() != klamm.size()) {
            found.put(new Difference(scenario.name() + " answers", kafka.size() + " of them", klamm.size() + " of them"), Set.of("at " + version));
            return found;
        }
        for (int i = 0; i < kafka.size(); i++) {
            List<Tree.Difference> differences = new ArrayList<>();
            Tree.compare("", kafka.get(i).tree(), klamm.get(i).tree(), differences);
            for (Tree.Difference difference : differences) {
                String[] step = kafka.get(i).step().split(" ", 2);
                String path = difference.path().isEmpty() ? "all" : difference.path().replace(" ", "_");
                Difference where = new Difference(scenario.name() + " " + step[0] + " " + path, String.valueOf(difference.kafka()),
                    String.valueOf(difference.klamm()));
                found.computeIfAbsent(where, none -> new LinkedHashSet<>()).add(step[1] + " at " + version);
            }
        }
        return found;
    }
}
