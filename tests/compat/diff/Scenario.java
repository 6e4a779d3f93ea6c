import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.protocol.ApiKeys;

/**
 * A list of requests that both clusters get. It runs once for every version of its subject that both clusters support. The file:
 * <pre>
 * == NAME API               begins a scenario. API is its subject; with `-` it has none and runs once
 * == NAME API together      the same. Against a recording, its runs overlap with each other and with the rest of the file
 * topic NAME 0:1,2 1:2,3    creates a topic with these replicas, and waits until all brokers know it
 * NODE API[@V] BODY [WORD..]   a request. $v is the subject's version, $x the value that `let x=PATH` took from an earlier response
 * await NODE [WORD..]       the response to an earlier `async` request
 * define NAME PARAMETER..   gives a name to the indented lines below it, for the rest of the file
 * NAME ARGUMENT..           stands for these lines, with an argument in place of each parameter
 * </pre>
 * The client id is `differ-$v`.
 * NODE: a broker's number, `leader(TOPIC,PARTITION)`, `coordinator(GROUP)`, `transaction(ID)` for the coordinator of a transactional id,
 * or `controller`, with `#x` for another connection. In secured/ also `listener(NAME)` without a login, `user(NAME)` after a login,
 * and `users`, which sends the request as each user, with the name as $u. In controllers/ also `port(WHICH)` for a controller listener,
 * `port(WHICH,NAME)` after a login, and `port(WHICH,users)`. WHICH is `active`, `standby` or a node's number.
 * WORD: `quiet` (not compared), `async`, `silent` (has no response), `let x=PATH`, `until PATH=VALUE` (repeated until then),
 * `vary` (sent unchanged, and once for each field with an extreme value), `leave PATH` (except for this field),
 * `settings TYPE:NAME` or `settings KEY,KEY` (sent for each configuration of the resource, as $key, with each of many values, as $value),
 * `scram` (BODY is for {@link Login#scram}), `bare` (BODY is for {@link Node#callBare}).
 * `together` is for slow scenarios that share no topic, group or setting with the others of their file.
 * A scenario named `setup` also runs when only some scenarios are chosen.
 */
record Scenario(String name, ApiKeys subject, boolean together, List<Step> steps) {
    record Step(int line, String node, ApiKeys api, short version, String body, List<String> words, boolean awaits) {
        boolean has(String word) {
            return words.contains(word);
        }

        String value(String word) {
            return values(word).stream().findFirst().orElse(null);
        }

        List<String> values(String word) {
            List<String> values = new ArrayList<>();
            for (int i = 0; i + 1 < words.size(); i++) {
                if (words.get(i).equals(word)) {
                    values.add(words.get(i + 1));
                }
            }
            return values;
        }
    }

    /** Lines that have a name. */
    private record Definition(List<String> parameters, List<String> lines) {
        List<String> with(List<String> arguments) {
            if (arguments.size() != parameters.size()) {
                throw new IllegalArgumentException("wanted arguments for " + parameters);
            }
            return lines.stream().map(line -> {
                for (int i = 0; i < parameters.size(); i++) {
                    line = line.replace(parameters.get(i), arguments.get(i));
                }
                return line;
            }).toList();
        }
    }

    static List<Scenario> read(Path file) throws IOException {
        List<Scenario> scenarios = new ArrayList<>();
        Map<String, Definition> definitions = new HashMap<>();
        Definition last = null;
        int number = 0;
        for (String line : Files.readAllLines(file)) {
            number++;
            if (line.isBlank() || line.startsWith("# ")) {
                continue;
            }
            try {
                String[] words = line.trim().split(" +");
                if (words[0].equals("==")) {
                    boolean together = words.length > 3 && words[3].equals("together");
                    scenarios.add(new Scenario(words[1], words[2].equals("-") ? null : api(words[2]), together, new ArrayList<>()));
                } else if (words[0].equals("define")) {
                    last = new Definition(List.of(words).subList(2, words.length), new ArrayList<>());
                    definitions.put(words[1], last);
                } else if (line.startsWith(" ")) {
                    last.lines().add(line.trim());
                } else {
                    add(number, line.trim(), definitions, scenarios.get(scenarios.size() - 1).steps());
                }
            } catch (RuntimeException wrong) {
                throw new IllegalArgumentException(file + ":" + number + ": " + wrong.getMessage(), wrong);
            }
        }
        return scenarios;
    }

    private static void add(int number, String line, Map<String, Definition> definitions, List<Step> steps) {
        String[] words = line.split(" +");
        if (definitions.containsKey(words[0])) {
            definitions.get(words[0]).with(List.of(words).subList(1, words.length)).forEach(part -> add(number, part, definitions, steps));
        } else if (words[0].equals("topic")) {
            topic(number, words, steps);
        } else {
            steps.add(step(number, line));
        }
    }

    private static Step step(int number, String line) {
        if (line.startsWith("await ")) {
            List<String> words = List.of(line.split(" +"));
            return new Step(number, words.get(1), null, (short) -1, null, words.subList(2, words.size()), true);
        }
        int open = line.indexOf('{');
        int close = line.lastIndexOf('}');
        String[] head = line.substring(0, open).trim().split(" +");
        String[] call = head[1].split("@");
        String tail = line.substring(close + 1).trim();
        return new Step(number, head[0], api(call[0]), call.length > 1 ? Short.parseShort(call[1]) : -1,
            line.substring(open, close + 1), tail.isEmpty() ? List.of() : List.of(tail.split(" +")), false);
    }

    private static void topic(int number, String[] words, List<Step> steps) {
        List<String> partitions = new ArrayList<>();
        for (int i = 2; i < words.length; i++) {
            String[] parts = words[i].split(":");
            partitions.add("{partition_index:" + parts[0] + ",broker_ids:[" + parts[1] + "]}");
        }
        steps.add(step(number, "1 CreateTopics@7 {topics:[{name:\"" + words[1] + "\",num_partitions:-1,replication_factor:-1,assignments:["
            + String.join(",", partitions) + "]}],timeout_ms:30000} quiet until topics.0.error_code=0"));
        for (int node = 1; node <= 3; node++) {
            for (int i = 2; i < words.length; i++) {
                // Scenarios rely on the first replica being the leader.
                steps.add(step(number, node + " Metadata@9 {topics:[{name:\"" + words[1] + "\"}]} quiet until topics.0.partitions." + (i - 2)
                    + ".error_code=0"));
            }
        }
    }

    static ApiKeys api(String name) {
        for (ApiKeys api : ApiKeys.values()) {
            if (api.messageType.name().replace("_", "").equalsIgnoreCase(name)) {
                return api;
            }
        }
        throw new IllegalArgumentException("no API " + name);
    }
}
