import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** MirrorMaker 2 in its dedicated mode. It has one worker, and gets a second one only to survive a kill. */
final class MirrorMaker implements Copier {
    static final String SETTINGS = "tests/mirror/bench/mm2.properties";
    /** The options of connect-mirror-maker.sh. */
    private static final String JVM = "-Xms256M -Xmx2G -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35";
    private final Cluster source, target;
    private final List<String> command = new ArrayList<>(List.of("java"));
    private final List<ProcessHandle> workers = new ArrayList<>();

    MirrorMaker(Cluster source, Cluster target, String jars, boolean isSmall) {
        this.source = source;
        this.target = target;
        command.addAll(List.of((isSmall ? System.getenv("BROKER_JVM") : JVM).split(" ")));
        command.addAll(List.of("-cp", jars + "/*", "org.apache.kafka.connect.mirror.MirrorMaker", "mm2.properties", "--clusters", "target"));
    }

    @Override
    public void start(String pattern) throws IOException {
        Files.write(Path.of("mm2.properties"), List.of(Files.readString(Checks.REPOSITORY.resolve(SETTINGS)),
            "source.bootstrap.servers=" + source.servers, "target.bootstrap.servers=" + target.servers, "source->target.topics=" + pattern));
        addWorker();
    }

    private void addWorker() throws IOException {
        var log = Path.of("mm2-" + workers.size() + ".log").toFile();
        workers.add(new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(log).start().toHandle());
    }

    @Override
    public String copyOf(String topic) {
        return "source." + topic;
    }

    @Override
    public List<ProcessHandle> processes() {
        return workers;
    }

    @Override
    public ProcessHandle fetcher(String topic) throws Exception {
        awaitTask(0);
        addWorker();
        awaitTask(1);
        return workers.get(1);
    }

    private static void awaitTask(int worker) throws Exception {
        Checks.await("worker " + worker + " runs a task",
            () -> Files.readString(Path.of("mm2-" + worker + ".log")).contains("Source task finished initialization and start"));
    }

    @Override
    public void stop() {
        Checks.kill(workers);
    }
}
