import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/** Collects the differences and failures of all scenarios, and judges them by differences.txt. */
final class Findings {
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

    /** `where` is `SCENARIO API PATH`. */
    record Difference(String where, String kafka, String klamm) { }

    private final List<Known> known = new ArrayList<>();
    /** Differences, with the steps and versions in which they occurred. */
    private final Map<Difference, Set<String>> found = new LinkedHashMap<>();
    private int answers = 0;
    private int runs = 0;
    private int broken = 0;
    private int unsteady = 0;

    Findings(Path differences) throws IOException {
        for (String line : Files.readAllLines(differences)) {
            if (!line.isBlank() && !line.startsWith("#")) {
                known.add(new Known(line));
            }
        }
    }

    /** Adds one run of a scenario. */
    synchronized void add(int compared, Map<Difference, Set<String>> differences) {
        runs++;
        answers += compared;
        differences.forEach((difference, places) -> found.computeIfAbsent(difference, none -> new LinkedHashSet<>()).addAll(places));
    }

    synchronized void fail(String reason) {
        System.out.println("FAIL " + reason);
        broken++;
    }

    /** Adds a run that has ended with an error on one of the clusters. */
    synchronized void failRun(Scenario scenario, Throwable error) {
        runs++;
        fail(scenario.name() + ": " + error.getMessage());
        if (!(error instanceof IllegalStateException)) {
            error.printStackTrace(System.out);
        }
    }

    void countUnsteady() {
        unsteady++;
    }

    private Known listed(Difference difference) {
        return known.stream().filter(entry -> entry.pattern.matcher(difference.where()).matches()).findFirst().orElse(null);
    }

    boolean hasUnlisted(Map<Difference, Set<String>> differences) {
        return differences.keySet().stream().anyMatch(difference -> listed(difference) == null);
    }

    /** Prints the result, and returns whether the run has passed. With `all` scenarios, each listed difference must have occurred. */
    boolean report(boolean all) {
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
        return unlisted == 0 && broken == 0 && answers > 0;
    }

    /** `kafka` has only the trees, because a recording has no line numbers. */
    static Map<Difference, Set<String>> compare(Scenario scenario, int version, List<Object> kafka, List<Side.Answer> klamm) {
        Map<Difference, Set<String>> found = new LinkedHashMap<>();
        if (kafka.size() != klamm.size()) {
            found.put(new Difference(scenario.name() + " answers", kafka.size() + " of them", klamm.size() + " of them"), Set.of("at " + version));
            return found;
        }
        for (int i = 0; i < kafka.size(); i++) {
            List<Tree.Difference> differences = new ArrayList<>();
            Tree.compare("", kafka.get(i), klamm.get(i).tree(), differences);
            for (Tree.Difference difference : differences) {
                String[] step = klamm.get(i).step().split(" ", 2);
                String path = difference.path().isEmpty() ? "all" : difference.path().replace(" ", "_");
                Difference where = new Difference(scenario.name() + " " + step[0] + " " + path, String.valueOf(difference.kafka()),
                    String.valueOf(difference.klamm()));
                found.computeIfAbsent(where, none -> new LinkedHashSet<>()).add(step[1] + " at " + version);
            }
        }
        return found;
    }
}
