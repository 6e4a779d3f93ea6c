import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;

/**
 * A group that commits for one partition after the other, and reads each commit back before it replaces it.
 *
 * <p>A stream's member repeats its commits at once, which can hide a lost one. The commits here have their number as metadata.
 */
final class Commits {
    private static final String GROUP = "soak-commits";
    /** A turn of all partitions must outlast a late copy of a commit, which Kafka's protocol can't tell from a new one. */
    private static final int PAUSE_MS = 200;

    private final Clients clients;
    private final List<TopicPartition> partitions;
    private final String[] acknowledged;
    private long count;
    private Future<?> committer;

    Commits(Clients clients, String topic) {
        this.clients = clients;
        partitions = clients.partitionsOf(topic);
        acknowledged = new String[partitions.size()];
    }

    void start() {
        committer = clients.start("the client of " + GROUP, () -> {
            try (var consumer = consumer()) {
                for (; !clients.isFinishing; Thread.sleep(PAUSE_MS)) {
                    var partition = partitions.get((int) (count % partitions.size()));
                    check(consumer, Set.of(partition));
                    String number = String.valueOf(count++);
                    acknowledged[partition.partition()] = Clients.patiently(() -> {
                        consumer.commitSync(Map.of(partition, new OffsetAndMetadata(0, number)));
                        return number;
                    });
                }
            }
        });
    }

    private KafkaConsumer<byte[], byte[]> consumer() {
        return clients.consumer(GROUP, Map.of("group.id", GROUP));
    }

    private void check(KafkaConsumer<byte[], byte[]> consumer, Set<TopicPartition> asked) throws Exception {
        var stored = Clients.patiently(() -> consumer.committed(asked));
        for (var partition : asked) {
            String expected = acknowledged[partition.partition()];
            String found = stored.get(partition) == null ? "none" : stored.get(partition).metadata();
            if (expected != null && !expected.equals(found)) {
                clients.violation(GROUP + " has lost the acknowledged commit " + expected + " for " + partition + ". It has " + found);
            }
        }
    }

    void finish() throws Exception {
        committer.get();
    }

    void audit() throws Exception {
        try (var consumer = consumer()) {
            check(consumer, Set.copyOf(partitions));
        }
        System.out.println("result " + GROUP + ": " + count + " commits were read back, the latest after the restore.");
    }
}
