package klamm.junit;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Nodes on free ports with temporary data. They also stop if the JVM is killed.
 *
 * <p>With {@code @RegisterExtension}, a static field gives one cluster to the whole class, and an instance field one to each test.
 */
public final class KlammCluster implements BeforeAllCallback, AfterAllCallback, BeforeEachCallback, AfterEachCallback, AutoCloseable {
    private final Map<String, Object> config = new LinkedHashMap<>();
    private final Map<String, Integer> topics = new LinkedHashMap<>();
    private int nodes = 3;
    private boolean isSecure;
    private boolean hasRegistry = true;
    private Duration timeout = Duration.ofSeconds(60);
    private DevProcess dev;
    /** The class or test that started the cluster. The end of a nested class or of a test within it doesn't stop the cluster. */
    private String owner;

    /** The path of the program {@code klamm}, unpacked from this jar. */
    public static Path binary() {
        return Binary.path();
    }

    /** Sets the number of nodes, from 1 to 9. The default is 3. */
    public KlammCluster withNodes(int nodes) {
        this.nodes = nodes;
        return this;
    }

    /** Sets a key of server.properties on all nodes. */
    public KlammCluster withConfig(String key, Object value) {
        config.put(key, value);
        return this;
    }

    /** Sets the limit for the start, for each command and for the stop. The default is 60 s. */
    public KlammCluster withTimeout(Duration timeout) {
        this.timeout = timeout;
        return this;
    }

    /** With false, the cluster has no schema registry. The default is true. */
    public KlammCluster withSchemaRegistry(boolean enabled) {
        hasRegistry = enabled;
        return this;
    }

    /** Adds a topic, which is created at the start. */
    public KlammCluster withTopic(String topic, int partitions) {
        topics.put(topic, partitions);
        return this;
    }

    /** With true, clients need TLS and SCRAM. {@link #getClientConfig} has the settings. The default is false. */
    public KlammCluster withSecure(boolean enabled) {
        isSecure = enabled;
        return this;
    }

    /** The addresses and the security settings for Kafka's clients, as a new map that you can add to. */
    public Map<String, Object> getClientConfig() {
        String prefix = "java.";
        Map<String, Object> settings = new LinkedHashMap<>();
        running().greeting.forEach((key, value) -> {
            if (key.startsWith(prefix)) {
                settings.put(key.substring(prefix.length()), value);
            }
        });
        return settings;
    }

    /** The addresses of all nodes, separated by commas. */
    public String getBootstrapServers() {
        return address("bootstrap.servers");
    }

    /** The Prometheus endpoint of the first node. */
    public String getMetricsUrl() {
        return address("metrics");
    }

    /** The address of the schema registry. */
    public String getSchemaRegistryUrl() {
        if (!hasRegistry) {
            throw new IllegalStateException("the cluster was created with withSchemaRegistry(false)");
        }
        return address("schema.registry.url");
    }

    /** The address and the security settings of the schema registry for Confluent's serializers, as a new map. */
    public Map<String, Object> getSchemaRegistryConfig() {
        Map<String, Object> settings = new LinkedHashMap<>(Map.of("schema.registry.url", getSchemaRegistryUrl()));
        if (isSecure) {
            settings.put("basic.auth.credentials.source", "USER_INFO");
            settings.put("basic.auth.user.info", address("registry.basic.auth.user.info"));
            settings.put("schema.registry.ssl.truststore.type", "PEM");
            settings.put("schema.registry.ssl.truststore.location", address("registry.ssl.ca.location"));
        }
        return settings;
    }

    /** Returns when all nodes serve clients. JUnit calls this for a registered extension. */
    public synchronized KlammCluster start() {
        if (dev != null) {
            throw new IllegalStateException("the cluster is already running");
        }
        List<String> options = new ArrayList<>(List.of("--nodes=" + nodes));
        options.add(hasRegistry ? "--schema-registry-port=0" : "--no-schema-registry");
        config.forEach((key, value) -> options.add("--override=" + key + "=" + value));
        if (isSecure) {
            options.add("--secure");
        }
        dev = new DevProcess(options, timeout);
        try {
            topics.forEach(this::createTopic);
        } catch (RuntimeException error) {
            close();
            throw error;
        }
        return this;
    }

    /** Creates a topic, and waits until all running nodes know it. */
    public void createTopic(String topic, int partitions) {
        createTopic(topic, partitions, Map.of());
    }

    /** The same with settings of the topic, such as cleanup.policy. */
    public void createTopic(String topic, int partitions, Map<String, ?> settings) {
        StringBuilder command = new StringBuilder("create " + topic + " " + partitions);
        settings.forEach((key, value) -> command.append(" " + key + "=" + value));
        running().ask(command.toString());
    }

    /** The node that leads a partition. During a failover, waits for the new leader. */
    public int leader(String topic, int partition) {
        return Integer.parseInt(running().ask("leader " + topic + " " + partition).get("leader"));
    }

    /** Kills a node, like a crash. It stays down and keeps its data. Nodes are numbered from 1. */
    public void kill(int node) {
        running().ask("kill " + node);
    }

    /** Starts a node again, after killing it if it still runs. With a quorum, waits until its replicas are in sync. */
    public void restart(int node) {
        running().ask("restart " + node);
    }

    /** Freezes a node. Its connections stay open. */
    public void pause(int node) {
        running().ask("pause " + node);
    }

    /** Lets a paused node continue. With a quorum, waits until its replicas are in sync. */
    public void resume(int node) {
        running().ask("resume " + node);
    }

    /** Stops the nodes and deletes their data. Does nothing if the cluster isn't running. */
    @Override
    public synchronized void close() {
        DevProcess running = dev;
        dev = null;
        if (running != null) {
            running.stop();
        }
    }

    @Override
    public synchronized void beforeAll(ExtensionContext context) {
        if (dev == null) {
            start();
            owner = context.getUniqueId();
        }
    }

    @Override
    public synchronized void afterAll(ExtensionContext context) {
        if (context.getUniqueId().equals(owner)) {
            close();
        }
    }

    @Override
    public void beforeEach(ExtensionContext context) {
        beforeAll(context);
    }

    @Override
    public void afterEach(ExtensionContext context) {
        afterAll(context);
    }

    private String address(String key) {
        return running().greeting.get(key);
    }

    private synchronized DevProcess running() {
        if (dev == null) {
            throw new IllegalStateException("the cluster isn't running: add @RegisterExtension, or call start()");
        }
        return dev;
    }
}
