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
    private int nodes = 3;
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

    /** Sets the limit for the start and for the stop. The default is 60 s. */
    public KlammCluster withTimeout(Duration timeout) {
        this.timeout = timeout;
        return this;
    }

    /** With false, the cluster has no schema registry. The default is true. */
    public KlammCluster withSchemaRegistry(boolean enabled) {
        hasRegistry = enabled;
        return this;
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

    /** Returns when all nodes serve clients. JUnit calls this for a registered extension. */
    public synchronized KlammCluster start() {
        if (dev != null) {
            throw new IllegalStateException("the cluster is already running");
        }
        List<String> options = new ArrayList<>(List.of("--nodes=" + nodes));
        options.add(hasRegistry ? "--schema-registry-port=0" : "--no-schema-registry");
        config.forEach((key, value) -> options.add("--override=" + key + "=" + value));
        dev = new DevProcess(options, hasRegistry ? "schema.registry.url" : "metrics", timeout);
        return this;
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

    private synchronized String address(String key) {
        if (dev == null) {
            throw new IllegalStateException("the cluster isn't running: add @RegisterExtension, or call start()");
        }
        return dev.address(key);
    }
}
