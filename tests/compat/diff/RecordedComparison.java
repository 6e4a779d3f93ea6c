import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Runs scenarios on Klamm, and compares its responses with Kafka's recorded ones. A difference never causes a second run. */
final class RecordedComparison {
    private final Side klamm;
    private final Settings settings;
    private final Versions common;
    private final Findings findings;

    RecordedComparison(Side klamm, Settings settings, Versions common, Findings findings) {
        this.klamm = klamm;
        this.settings = settings;
        this.common = common;
        this.findings = findings;
    }

    /** @param counts false if the scenario only runs for the state that it leaves behind. */
    void compare(Scenario scenario, Recordings.Recorded recorded, boolean counts) throws IOException {
        for (Recordings.Run run : recorded.runs()) {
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
                klamm.close();
            }
        }
    }
}
