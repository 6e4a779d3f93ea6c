import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/** Runs scenarios on Klamm, and compares its responses with Kafka's recorded ones. A difference never causes a second run. */
final class RecordedComparison {
    private final Side cluster;
    private final Versions common;
    private final Findings findings;

    RecordedComparison(Side cluster, Versions common, Findings findings) {
        this.cluster = cluster;
        this.common = common;
        this.findings = findings;
    }

    /**
     * Returns after the scenario's last run, unless it is marked `together`.
     *
     * @param counts false if the scenario only runs for the state that it leaves behind.
     */
    CompletableFuture<Void> compare(Scenario scenario, Recordings.Recorded recorded, boolean counts) {
        Executor executor = scenario.together() ? task -> new Thread(task).start() : Runnable::run;
        return CompletableFuture.allOf(recorded.runs().stream()
            .map(run -> CompletableFuture.runAsync(() -> compare(scenario, run, counts), executor)).toArray(CompletableFuture[]::new));
    }

    private void compare(Scenario scenario, Recordings.Run run, boolean counts) {
        Settings settings = new Settings();
        Side klamm = new Side(cluster, settings);
        try {
            Map<Findings.Difference, Set<String>> differences = new LinkedHashMap<>();
            // If Kafka ran the scenario twice, later scenarios have seen the state of both runs. Both must give the recorded answers.
            for (String suffix : run.again() ? List.of("", "again") : List.of("")) {
                settings.reset(run.settings());
                List<Side.Answer> answers = klamm.run(scenario, run.version(), "v" + run.version() + suffix, common);
                differences.putAll(Findings.compare(scenario, run.version(), run.answers(), answers));
            }
            if (counts) {
                findings.add(run.answers().size(), differences);
            }
        } catch (Exception failed) {
            findings.failRun(scenario, failed);
            close(klamm);
        }
    }

    private static void close(Side klamm) {
        try {
            klamm.close();
        } catch (IOException failed) {
            throw new UncheckedIOException(failed);
        }
    }
}
