import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/**
 * Runs scenarios on both clusters. If a difference isn't listed, the scenario runs a second time, under other names. The difference is
 * no failure if Klamm responds the same way both times, and Kafka's second response is equal to Klamm's. Then only Kafka's responses vary.
 */
final class LiveComparison {
    /** The responses of both clusters to one run of a scenario. */
    private record Responses(List<Side.Answer> kafka, List<Side.Answer> klamm, List<List<Settings.Setting>> settings) { }

    private final Side kafka;
    private final Side klamm;
    private final Settings settings;
    private final Versions common;
    private final Findings findings;
    /** Daemon threads, so that an error in the main thread ends the program. */
    private final ExecutorService both = Executors.newFixedThreadPool(2, task -> {
        Thread thread = new Thread(task);
        thread.setDaemon(true);
        return thread;
    });

    LiveComparison(Side kafka, Side klamm, Settings settings, Versions common, Findings findings) {
        this.kafka = kafka;
        this.klamm = klamm;
        this.settings = settings;
        this.common = common;
        this.findings = findings;
    }

    /** Returns Kafka's side of each run. */
    List<Recordings.Run> compare(Scenario scenario) throws IOException, InterruptedException {
        List<Recordings.Run> runs = new ArrayList<>();
        for (short version : common.of(scenario)) {
            try {
                runs.add(compare(scenario, version));
            } catch (ExecutionException failed) {
                findings.failRun(scenario, failed.getCause());
                kafka.close();
                klamm.close();
            }
        }
        return runs;
    }

    private Recordings.Run compare(Scenario scenario, short version) throws ExecutionException, InterruptedException, IOException {
        Responses first = run(scenario, version, "v" + version);
        Responses counted = first;
        Map<Findings.Difference, Set<String>> differences = differences(scenario, version, first.kafka(), first.klamm());
        if (findings.hasUnlisted(differences)) {
            try {
                Responses again = run(scenario, version, "v" + version + "again");
                if (isOfKafkaAlone(scenario, version, first, again)) {
                    findings.countUnsteady();
                    counted = again;
                    differences = differences(scenario, version, again.kafka(), again.klamm());
                }
            } catch (ExecutionException failed) {
                // The differences of the first run are the failure.
                System.out.println("FAIL " + scenario.name() + ", second run: " + failed.getCause().getMessage());
                kafka.close();
                klamm.close();
            }
        }
        findings.add(first.kafka().size(), differences);
        return new Recordings.Run(version, counted != first, counted.settings(), trees(counted.kafka()));
    }

    private Responses run(Scenario scenario, short version, String called) throws ExecutionException, InterruptedException {
        settings.reset(List.of());
        Future<List<Side.Answer>> left = both.submit(() -> kafka.run(scenario, version, called, common));
        Future<List<Side.Answer>> right = both.submit(() -> klamm.run(scenario, version, called, common));
        return new Responses(left.get(), right.get(), settings.taken());
    }

    private boolean isOfKafkaAlone(Scenario scenario, int version, Responses first, Responses again) {
        if (!differences(scenario, version, first.klamm(), again.klamm()).isEmpty()
            || findings.hasUnlisted(differences(scenario, version, again.kafka(), again.klamm()))) {
            return false;
        }
        differences(scenario, version, first.kafka(), again.kafka()).keySet().forEach(difference -> System.out.println("UNSTEADY "
            + difference.where() + " at " + version + "\n     Apache Kafka, first:  " + difference.kafka()
            + "\n     Apache Kafka, second: " + difference.klamm()));
        return true;
    }

    private static Map<Findings.Difference, Set<String>> differences(Scenario scenario, int version, List<Side.Answer> left,
        List<Side.Answer> right) {
        return Findings.compare(scenario, version, trees(left), right);
    }

    private static List<Object> trees(List<Side.Answer> answers) {
        return answers.stream().map(Side.Answer::tree).toList();
    }
}
