import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;

/** One of the two clusters, with the state of the scenario that runs on it. */
final class Side {
    private static final Pattern VARIABLE = Pattern.compile("\\$([a-z]+)");
    static final long PATIENCE_NS = 30_000_000_000L;
    /** The key types of FindCoordinator. */
    private static final int GROUP = 0;
    private static final int TRANSACTION = 1;
    /** The requests that change the cluster's metadata. */
    private static final Set<ApiKeys> CHANGES = Set.of(ApiKeys.CREATE_TOPICS, ApiKeys.DELETE_TOPICS, ApiKeys.CREATE_PARTITIONS,
        ApiKeys.ALTER_CONFIGS, ApiKeys.INCREMENTAL_ALTER_CONFIGS, ApiKeys.ALTER_CLIENT_QUOTAS, ApiKeys.UPDATE_FEATURES,
        ApiKeys.ALTER_PARTITION_REASSIGNMENTS, ApiKeys.ELECT_LEADERS, ApiKeys.CREATE_ACLS, ApiKeys.DELETE_ACLS,
        ApiKeys.ALTER_USER_SCRAM_CREDENTIALS, ApiKeys.CREATE_DELEGATION_TOKEN, ApiKeys.RENEW_DELEGATION_TOKEN,
        ApiKeys.EXPIRE_DELEGATION_TOKEN);
    private static final List<String> USERS = List.of(System.getProperty("users", "").split(" "));

    final String name;
    private final boolean isReference;
    private final String[] bootstrap;
    final Map<Integer, String> nodes = new HashMap<>();
    final Map<ApiKeys, short[]> versions = new HashMap<>();
    private final Map<String, Node> connections = new HashMap<>();
    private Map<String, String> variables = new HashMap<>();
    private String subject = "";
    private Normalizer normalizer;
    private Map<String, Object> waiting = new HashMap<>();
    private final Settling settling;
    private final ControllerPorts controllers;
    private final Map<String, String> listeners = new HashMap<>();
    private final Settings settings;

    /** The response to a step. Ids, addresses and times are replaced by words that are the same for both clusters. */
    record Answer(String step, Object tree) { }

    Side(String name, boolean isReference, String bootstrap, Settings settings) throws IOException {
        this.name = name;
        this.isReference = isReference;
        this.settings = settings;
        this.bootstrap = bootstrap.split(",");
        this.settling = new Settling(nodes);
        Ready.await(this.bootstrap);
        this.controllers = new ControllerPorts(this.bootstrap[0], this.bootstrap.length);
        try (Node node = connect(this.bootstrap[0])) {
            Object answer = node.call(ApiKeys.API_VERSIONS, (short) 3, Tree.parse("{client_software_name:differ,client_software_version:1}"));
            for (Object key : (List<?>) Tree.at(answer, "api_keys")) {
                Map<String, Object> api = Tree.map(key);
                int id = ((Long) api.get("api_key")).intValue();
                if (ApiKeys.hasId(id)) {
                    versions.put(ApiKeys.forId(id), new short[] {
                        ((Long) api.get("min_version")).shortValue(), ((Long) api.get("max_version")).shortValue()});
                }
            }
            for (Object broker : (List<?>) Tree.at(node.call(ApiKeys.METADATA, (short) 9, Tree.parse("{topics:null}")), "brokers")) {
                Map<String, Object> fields = Tree.map(broker);
                nodes.put(((Long) fields.get("node_id")).intValue(), fields.get("host") + ":" + fields.get("port"));
            }
        }
    }

    /** The same cluster, for another run at the same time. */
    Side(Side other, Settings settings) {
        this.name = other.name;
        this.isReference = other.isReference;
        this.settings = settings;
        this.bootstrap = other.bootstrap;
        this.settling = other.settling;
        this.controllers = other.controllers;
        nodes.putAll(other.nodes);
    }

    /** Creates the internal topics with the same replicas in both clusters, so that groups and transactions have the same coordinators. */
    void makeInternalTopics() throws IOException {
        makeInternalTopic("__consumer_offsets", "producer");
        makeInternalTopic("__transaction_state", "uncompressed");
    }

    private void makeInternalTopic(String topic, String compression) throws IOException {
        StringBuilder assignments = new StringBuilder();
        for (int partition = 0; partition < (nodes.size() == 1 ? 1 : 50); partition++) {
            assignments.append("{partition_index:").append(partition).append(",broker_ids:[");
            for (int replica = 0; replica < nodes.size(); replica++) {
                assignments.append((partition + replica) % nodes.size() + 1).append(",");
            }
            assignments.append("]},");
        }
        try (Node node = connect(bootstrap[0])) {
            Object answer = node.call(ApiKeys.CREATE_TOPICS, (short) 7, Tree.parse("{topics:[{name:" + topic + ",num_partitions:-1,"
                + "replication_factor:-1,assignments:[" + assignments + "],configs:[{name:cleanup.policy,value:compact},"
                + "{name:compression.type,value:" + compression + "},{name:segment.bytes,value:\"104857600\"}]}],timeout_ms:30000}"));
            Object error = Tree.at(answer, "topics.0.error_code");
            if (!Long.valueOf(0).equals(error) && !Long.valueOf(36).equals(error)) {
                throw new IllegalStateException(name + " can't create " + topic + ": " + Tree.show(answer));
            }
        }
    }

    static Node connect(String address) throws IOException {
        return connect(address, "differ");
    }

    private static Node connect(String address, String clientId) throws IOException {
        int colon = address.lastIndexOf(':');
        return new Node(address.substring(0, colon), Integer.parseInt(address.substring(colon + 1)), clientId);
    }

    /** Runs the scenario with `version` of its subject. `called` becomes part of names. */
    List<Answer> run(Scenario scenario, short version, String called, Versions common) throws Exception {
        variables = new HashMap<>(Map.of("v", called));
        subject = called;
        normalizer = new Normalizer(called, controllers.ids());
        waiting = new HashMap<>();
        List<Answer> answers = new ArrayList<>();
        for (Scenario.Step step : scenario.steps()) {
            try {
                step(scenario, step, version, common, answers);
                if (!step.awaits() && CHANGES.contains(step.api()) && !step.has("async") && !step.has("silent")) {
                    settling.settle();
                }
            } catch (Exception failed) {
                throw new IllegalStateException(name + ", line " + step.line() + ", version " + version + ": " + failed.getMessage(), failed);
            }
        }
        close();
        return answers;
    }

    private void step(Scenario scenario, Scenario.Step step, short version, Versions common, List<Answer> answers) throws IOException {
        if (step.awaits()) {
            Object[] sent = (Object[]) waiting.remove(step.node());
            Object answer = connections.get(step.node()).receive((ApiKeys) sent[0], (Short) sent[1]);
            remember(step, answer);
            answers.add(new Answer(sent[0] + " line " + step.line(), normal(answer)));
            return;
        }
        ApiKeys api = step.api();
        short served = common.of(step, scenario, version);
        if (step.has("settings")) {
            settings(step, api, served, answers);
            return;
        }
        if (step.node().equals("users") || step.node().endsWith(",users)")) {
            asEachUser(step, served, answers);
            return;
        }
        Object body = Tree.parse(fill(step.body()));
        String connection = fill(step.node());
        long end = System.nanoTime() + PATIENCE_NS;
        while (true) {
            Node node = connection(connection);
            if (step.has("async")) {
                node.send(api, served, body);
                waiting.put(step.node(), new Object[] {api, served});
                connections.put(step.node(), node);
                return;
            }
            if (step.has("silent")) {
                node.send(api, served, body);
                return;
            }
            if (step.has("vary")) {
                vary(step, api, served, body, answers);
                return;
            }
            Object answer = step.has("scram") ? Login.scram(node, served, Tree.map(body))
                : step.has("bare") ? node.callBare(Tree.map(body)) : node.call(api, served, body);
            if (answer instanceof String) {
                connections.remove(connection);
            }
            String until = step.value("until");
            if (until == null || String.valueOf(Tree.at(answer, until.split("=")[0])).equals(until.split("=", 2)[1])) {
                remember(step, answer);
                if (!step.has("quiet")) {
                    answers.add(new Answer(api + " line " + step.line(), normal(answer)));
                }
                return;
            }
            if (System.nanoTime() > end) {
                throw new IllegalStateException("never " + until + ", but " + Tree.show(answer));
            }
            java.util.concurrent.locks.LockSupport.parkNanos(50_000_000);
        }
    }

    private void asEachUser(Scenario.Step step, short served, List<Answer> answers) throws IOException {
        for (String user : USERS) {
            variables.put("u", user);
            String connection = step.node().equals("users") ? "user(" + user + ")" : step.node().replace("users", user);
            Object answer = connection(connection).call(step.api(), served, Tree.parse(fill(step.body())));
            if (answer instanceof String) {
                connections.remove(connection).close();
            }
            answers.add(new Answer(step.api() + " line " + step.line(), Map.of(user, normal(answer))));
        }
    }

    private Object normal(Object answer) {
        return normalizer.normal(comparable("", answer));
    }

    /** Kafka's values stay as they are, so the recordings don't depend on ProducerIds. */
    private Object comparable(String field, Object value) {
        return isReference ? value : ProducerIds.lowered(field, value);
    }

    private void vary(Scenario.Step step, ApiKeys api, short served, Object body, List<Answer> answers) throws IOException {
        for (Variants.Variant variant : Variants.of(api.messageType.requestSchemas()[served], body, Set.copyOf(step.values("leave")))) {
            String connection = fill(step.node());
            Object answer = connection(connection).call(api, served, variant.body());
            if (answer instanceof String) {
                connections.remove(connection).close();
            }
            answers.add(new Answer(api + " line " + step.line() + " with " + variant.what(), normal(answer)));
        }
    }

    private void settings(Scenario.Step step, ApiKeys api, short served, List<Answer> answers) throws IOException {
        String of = fill(step.value("settings"));
        List<Settings.Setting> tries = of.contains(":") ? agreed(step.node(), of) : Settings.named(of.split(","));
        for (Settings.Setting setting : tries) {
            variables.put("key", setting.key());
            variables.put("value", setting.value());
            Object answer = connection(step.node()).call(api, served, Tree.parse(fill(step.body())));
            if (answer instanceof String) {
                connections.remove(step.node()).close();
            }
            String tried = setting.key() + "=" + setting.value();
            answers.add(new Answer(api + " line " + step.line() + " with " + tried, Map.of(tried, normal(answer))));
        }
    }

    /** Both clusters get the configurations that Apache Kafka describes, because its values can depend on the machine. */
    private List<Settings.Setting> agreed(String node, String resource) throws IOException {
        if (!isReference) {
            return settings.take();
        }
        String[] parts = resource.split(":");
        Object described = connection(node).call(ApiKeys.DESCRIBE_CONFIGS, (short) 4, Tree.parse("{resources:[{resource_type:" + parts[0]
            + ",resource_name:\"" + parts[1] + "\",configuration_keys:null}]}"));
        return settings.put(described);
    }

    private void remember(Scenario.Step step, Object answer) {
        for (String let : step.values("let")) {
            Object value = Tree.at(answer, let.split("=")[1]);
            variables.put(let.split("=")[0], String.valueOf(value).replaceFirst("^uuid:", ""));
            if (let.endsWith("producer_id")) {
                normalizer.nameProducer(comparable("producer_id", value), let.split("=")[0]);
            } else if (let.endsWith("topic_id")) {
                // Otherwise the numbers of ids would depend on their order in a response.
                normalizer.nameId(variables.get(let.split("=")[0]));
            }
        }
    }

    private String fill(String text) {
        Matcher names = VARIABLE.matcher(text);
        return names.replaceAll(name -> {
            String value = variables.get(name.group(1));
            if (value == null) {
                throw new IllegalArgumentException("no variable " + name.group(1));
            }
            return Matcher.quoteReplacement(value);
        });
    }

    /** The connection for a NODE of {@link Scenario}. */
    private Node connection(String node) throws IOException {
        Node open = connections.get(node);
        if (open == null) {
            String[] where = node.replaceFirst("#.*", "").split("[()]", -1);
            String address = switch (where[0]) {
                case "coordinator" -> nodes.get(coordinator(GROUP, where[1]));
                case "transaction" -> nodes.get(coordinator(TRANSACTION, where[1]));
                case "leader" -> nodes.get(leader(where[1].split(",")[0], Long.parseLong(where[1].split(",")[1])));
                case "controller" -> nodes.get(controllers.active());
                case "port" -> controllers.address(where[1].split(",")[0]);
                case "listener" -> listener(where[1]);
                case "user" -> listener("SASL");
                default -> nodes.get(Integer.parseInt(where[0]));
            };
            open = connect(address, "differ-" + subject);
            connections.put(node, open);
            if (where[0].equals("user")) {
                Login.plain(open, where[1]);
            } else if (where[0].equals("port") && where[1].contains(",")) {
                Login.plain(open, where[1].split(",")[1]);
            }
        }
        return open;
    }

    private String listener(String name) throws IOException {
        if (listeners.isEmpty()) {
            Object answer = connection("1").call(ApiKeys.DESCRIBE_CONFIGS, (short) 4,
                Tree.parse("{resources:[{resource_type:4,resource_name:1,configuration_keys:[listeners]}]}"));
            for (String listener : Tree.at(answer, "results.0.configs.0.value").toString().split(",")) {
                listeners.put(listener.split("://")[0], listener.split("://")[1]);
            }
        }
        return listeners.get(name);
    }

    private int coordinator(int type, String key) throws IOException {
        for (int attempt = 0; attempt < 300; attempt++) {
            try (Node node = connect(bootstrap[0])) {
                Object answer = node.call(ApiKeys.FIND_COORDINATOR, (short) 4,
                    Tree.parse("{key_type:" + type + ",coordinator_keys:[\"" + key + "\"]}"));
                if (Long.valueOf(0).equals(Tree.at(answer, "coordinators.0.error_code"))) {
                    int id = ((Long) Tree.at(answer, "coordinators.0.node_id")).intValue();
                    try (Node coordinator = connect(nodes.get(id))) {
                        if (hasLoaded(coordinator, type, key)) {
                            return id;
                        }
                    }
                }
            }
            java.util.concurrent.locks.LockSupport.parkNanos(100_000_000);
        }
        throw new IllegalStateException("no coordinator of " + key);
    }

    private static boolean hasLoaded(Node coordinator, int type, String key) throws IOException {
        if (type == GROUP) {
            Object offsets = coordinator.call(ApiKeys.OFFSET_FETCH, (short) 8, Tree.parse("{groups:[{group_id:\"" + key + "\",topics:null}]}"));
            return Long.valueOf(0).equals(Tree.at(offsets, "groups.0.error_code"));
        }
        Object described = coordinator.call(ApiKeys.DESCRIBE_TRANSACTIONS, (short) 0, Tree.parse("{transactional_ids:[\"" + key + "\"]}"));
        return Tree.at(described, "transaction_states.0.error_code") instanceof Long error
            && (error == 0 || error == Errors.TRANSACTIONAL_ID_NOT_FOUND.code());
    }

    private int leader(String topic, long partition) throws IOException {
        try (Node node = connect(bootstrap[0])) {
            Object answer = node.call(ApiKeys.METADATA, (short) 9, Tree.parse("{topics:[{name:\"" + topic + "\"}]}"));
            for (Object item : (List<?>) Tree.at(answer, "topics.0.partitions")) {
                if (Long.valueOf(partition).equals(Tree.map(item).get("partition_index"))) {
                    return ((Long) Tree.map(item).get("leader_id")).intValue();
                }
            }
        }
        throw new IllegalStateException("no leader of " + topic + "-" + partition);
    }

    void close() throws IOException {
        for (Node node : connections.values()) {
            node.close();
        }
        connections.clear();
    }
}
