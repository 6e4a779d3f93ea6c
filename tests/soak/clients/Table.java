import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;

/**
 * A compacted topic that transactions write. Each gives all keys of one block its own number as their version, and every fifth is aborted.
 *
 * <p>A reader must see no aborted version, and each key's versions in rising order. It must also find each key at its last committed
 * version. Most blocks rest for minutes, so that compaction and faults pass over their records before a new version hides a loss.
 */
final class Table {
    private static final String TOPIC = "soak-table";
    private static final int BLOCKS = 400;
    private static final int BUSY_BLOCKS = 4;
    private static final int BLOCK_KEYS = 50;
    private static final int VALUE_BYTES = 256;

    private final Clients clients;
    /** For each block, the last version that is known to be committed, and the last that was meant to be. */
    private final AtomicLongArray committed = new AtomicLongArray(BLOCKS);
    private final AtomicLongArray attempted = new AtomicLongArray(BLOCKS);
    private volatile double endedAt = Clients.now();
    private long commits;
    private Future<?> writer;

    Table(Clients clients) {
        this.clients = clients;
    }

    private static boolean isAborted(long version) {
        return version % 5 == 0;
    }

    void start() {
        writer = clients.start("the producer of " + TOPIC, () -> {
            var chance = new Random(1);
            long version = 1;
            while (!clients.isFinishing) {
                try (var producer = clients.producer(TOPIC, Map.of("transactional.id", TOPIC))) {
                    producer.initTransactions();
                    for (; !clients.isFinishing; Thread.sleep(400)) {
                        write(producer, chance.nextInt(chance.nextBoolean() ? BUSY_BLOCKS : BLOCKS), version++);
                    }
                } catch (KafkaException error) {
                    // A fault may outlast a transaction's timeout. The soak knows whether there was one.
                    error.printStackTrace();
                    System.out.println(("error a transaction has failed with " + error + ", caused by " + error.getCause()).replace('\n', ' '));
                    Thread.sleep(1_000);
                }
            }
        });
    }

    private void write(KafkaProducer<byte[], byte[]> producer, int block, long version) {
        if (!isAborted(version)) {
            attempted.set(block, version);
        }
        producer.beginTransaction();
        for (int key = block * BLOCK_KEYS; key < (block + 1) * BLOCK_KEYS; key++) {
            byte[] value = ByteBuffer.allocate(VALUE_BYTES).putLong(version).array();
            producer.send(new ProducerRecord<>(TOPIC, ByteBuffer.allocate(Integer.BYTES).putInt(key).array(), value));
        }
        producer.flush();
        if (isAborted(version)) {
            producer.abortTransaction();
            endedAt = Clients.now();
            return;
        }
        producer.commitTransaction();
        committed.set(block, version);
        endedAt = Clients.now();
        commits++;
    }

    /** Returns the number of records. */
    long readAll() throws Exception {
        long[] expected = IntStream.range(0, BLOCKS).mapToLong(committed::get).toArray();
        long[] seen = new long[BLOCKS * BLOCK_KEYS];
        var partitions = Clients.patiently(() -> clients.partitionsOf(TOPIC));
        var ends = new HashMap<>(clients.endsOf(partitions));
        long count = 0;
        try (var consumer = clients.consumer("replay-" + TOPIC, Map.of("isolation.level", "read_committed", "auto.offset.reset", "none"))) {
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            while (!ends.isEmpty()) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    take(record, seen);
                    count++;
                }
                for (var partition : partitions) {
                    if (ends.containsKey(partition) && Clients.patiently(() -> consumer.position(partition)) >= ends.get(partition)) {
                        ends.remove(partition);
                    }
                }
            }
        }
        for (int key = 0; key < seen.length; key++) {
            // Compaction may have replaced the version with one that lies beyond the end of this read.
            boolean isReplaced = attempted.get(key / BLOCK_KEYS) > expected[key / BLOCK_KEYS];
            if (seen[key] < expected[key / BLOCK_KEYS] && !isReplaced) {
                clients.violation(TOPIC + " has the version " + seen[key] + " of the key " + key + ", not " + expected[key / BLOCK_KEYS]);
            }
        }
        return count;
    }

    private void take(ConsumerRecord<byte[], byte[]> record, long[] seen) {
        int key = ByteBuffer.wrap(record.key()).getInt();
        long version = ByteBuffer.wrap(record.value()).getLong();
        if (isAborted(version) || version <= seen[key]) {
            String what = isAborted(version) ? "the aborted version " + version : "the version " + version + " after " + seen[key];
            clients.violation(TOPIC + "-" + record.partition() + " has " + what + " at the offset " + record.offset());
        }
        seen[key] = version;
    }

    double commitWait() {
        return writer.isDone() ? 0 : Clients.now() - endedAt;
    }

    void finish() throws Exception {
        writer.get();
    }

    void audit() throws Exception {
        String written = commits + " transactions have committed " + commits * BLOCK_KEYS + " records";
        System.out.println("result " + TOPIC + ": " + written + ". After compaction, " + readAll() + " were restored.");
    }
}
