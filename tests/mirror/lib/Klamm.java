import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Three nodes of `klamm dev`, which starts a killed node again. */
final class Klamm {
    final Cluster cluster;
    /** The administrator's client settings. They are empty without `--secure`. */
    final String login;
    /** The variables that lead a command to this cluster. */
    final Map<String, String> variables = new HashMap<>();
    private final Process process;

    /** A folder that was used before keeps its data and its ports. */
    Klamm(String folder, String options) throws Exception {
        String command = "klamm dev --quiet --free-ports --stop-with-stdin --override offsets.topic.num.partitions=3"
            + " --override transaction.state.log.num.partitions=3 --data " + folder + " " + options;
        process = new ProcessBuilder(command.split(" ")).redirectError(Path.of(folder + ".out").toFile()).start();
        variables.put("KLAMM_BOOTSTRAP", printed("bootstrap.servers="));
        boolean isSecured = options.contains("--secure");
        if (isSecured) variables.put("KLAMM_COMMAND_CONFIG", printed("command.config="));
        login = isSecured ? Files.readString(Path.of(variables.get("KLAMM_COMMAND_CONFIG"))) : "";
        cluster = new Cluster(variables.get("KLAMM_BOOTSTRAP"), login);
    }

    private String printed(String prefix) {
        var line = process.inputReader().lines().filter(text -> text.startsWith(prefix)).findFirst();
        return line.orElseThrow(() -> new AssertionError("klamm dev has ended")).substring(prefix.length());
    }

    List<ProcessHandle> nodes() {
        return process.children().toList();
    }

    ProcessHandle node(int id) throws IOException {
        for (ProcessHandle node : nodes()) {
            for (String argument : node.info().arguments().orElseThrow()) {
                if (argument.endsWith(".properties") && Files.readAllLines(Path.of(argument)).contains("node.id=" + id)) return node;
            }
        }
        throw new AssertionError("node " + id + " doesn't run");
    }

    /** Kills all nodes for good. */
    void kill() throws InterruptedException {
        List<ProcessHandle> nodes = nodes();
        process.toHandle().destroyForcibly();
        Checks.kill(nodes);
        process.waitFor();
    }
}
