import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.protocol.ApiKeys;

/** The controller listeners of a cluster (KIP-919). */
final class ControllerPorts {
    private final String broker;
    private final Map<Integer, String> addresses = new TreeMap<>();

    /** Waits until the quorum has a leader and `count` voters. */
    ControllerPorts(String broker, int count) throws IOException {
        this.broker = broker;
        long end = System.nanoTime() + Side.PATIENCE_NS;
        List<?> voters;
        while ((voters = (List<?>) Tree.at(quorum(), "nodes")).size() < count) {
            if (System.nanoTime() > end) {
                throw new IllegalStateException(broker + " doesn't know all voters");
            }
            LockSupport.parkNanos(50_000_000);
        }
        for (Object voter : voters) {
            addresses.put(((Long) Tree.at(voter, "node_id")).intValue(), Tree.at(voter, "listeners.0.host") + ":" + Tree.at(voter, "listeners.0.port"));
        }
    }

    Set<Integer> ids() {
        return addresses.keySet();
    }

    int active() throws IOException {
        return ((Long) Tree.at(quorum(), "topics.0.partitions.0.leader_id")).intValue();
    }

    /** @param which `active`, `standby` or a node's id. */
    String address(String which) throws IOException {
        int active = active();
        return addresses.get(switch (which) {
            case "active" -> active;
            case "standby" -> ids().stream().filter(id -> id != active).findFirst().orElseThrow();
            default -> Integer.parseInt(which);
        });
    }

    private Object quorum() throws IOException {
        try (Node node = Side.connect(broker)) {
            return node.call(ApiKeys.DESCRIBE_QUORUM, (short) 2, Tree.parse("{topics:[{topic_name:__cluster_metadata,partitions:[{partition_index:0}]}]}"));
        }
    }
}
