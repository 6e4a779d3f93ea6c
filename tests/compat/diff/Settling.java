import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.common.protocol.ApiKeys;

/** Waits for a cluster after a change of its metadata. All runs on the cluster share it, because they change the same value. */
final class Settling {
    private final Map<Integer, String> nodes;
    private final Map<Integer, Node> connections = new HashMap<>();
    private int settled = 0;

    Settling(Map<Integer, String> nodes) {
        this.nodes = nodes;
    }

    /**
     * Waits until every broker has applied all changes, also to its partitions, coordinators and quotas. A broker of Kafka shows a
     * change in its responses before it has applied the change completely. So this method makes two changes, the second one when all
     * brokers show the first. A broker that shows the second change has completely applied everything before the first.
     */
    synchronized void settle() throws IOException {
        for (int change = 0; change < 2; change++) {
            String value = String.valueOf(600_000_000 + ++settled);
            await(1, ApiKeys.INCREMENTAL_ALTER_CONFIGS, "{resources:[{resource_type:2,resource_name:__consumer_offsets,"
                + "configs:[{name:retention.ms,config_operation:0,value:\"" + value + "\"}]}]}", "responses.0.error_code", "0");
            for (int node : nodes.keySet()) {
                await(node, ApiKeys.DESCRIBE_CONFIGS, "{resources:[{resource_type:2,resource_name:__consumer_offsets,"
                    + "configuration_keys:[retention.ms]}]}", "results.0.configs.0.value", value);
            }
        }
    }

    private void await(int broker, ApiKeys api, String body, String path, String value) throws IOException {
        long end = System.nanoTime() + Side.PATIENCE_NS;
        while (true) {
            Node node = connections.get(broker);
            if (node == null) {
                node = Side.connect(nodes.get(broker));
                connections.put(broker, node);
            }
            Object answer = node.call(api, (short) 1, Tree.parse(body));
            if (answer instanceof String) {
                connections.remove(broker).close();
            }
            if (value.equals(String.valueOf(Tree.at(answer, path)))) {
                return;
            }
            if (System.nanoTime() > end) {
                throw new IllegalStateException("never settled: " + Tree.show(answer));
            }
            java.util.concurrent.locks.LockSupport.parkNanos(2_000_000);
        }
    }
}
