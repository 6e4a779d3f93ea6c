import java.io.IOException;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.protocol.ApiKeys;

/** Waits for the start of a cluster. */
final class Ready {
    private Ready() { }

    /** Waits until all these brokers know each other, for at most two minutes. */
    static void await(String[] servers) {
        long end = System.nanoTime() + TimeUnit.MINUTES.toNanos(2);
        for (String server : servers) {
            while (!knowsAll(server, servers.length)) {
                if (System.nanoTime() > end) {
                    throw new IllegalStateException(server + " doesn't know all brokers");
                }
                LockSupport.parkNanos(50_000_000);
            }
        }
    }

    private static boolean knowsAll(String server, int count) {
        try (Node node = Side.connect(server)) {
            Object answer = node.call(ApiKeys.METADATA, (short) 9, Tree.parse("{topics:[]}"));
            return Tree.at(answer, "brokers") instanceof List<?> brokers && brokers.size() == count;
        } catch (IOException notYet) {
            return false;
        }
    }
}
