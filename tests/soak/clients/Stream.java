import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.OffsetOutOfRangeException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/**
 * A topic with one idempotent producer, one consumer group, and replays from the start.
 *
 * <p>It needs no history to check the promises. The producer never gives a record up, and nobody else writes to the topic. So a
 * partition's record number N must have the offset N, and its bytes follow from N. After a lost, duplicated or reordered record, an
 * acknowledgement or a read shows another offset. The producer stays near the group's commits, so retention takes no unread record.
 */
final class Stream {
    /**
     * @param share its part of the offered rate
     * @param run the records that go to one partition in a row, which makes one batch
     * @param lagBytes how far a partition may be ahead of the group's commit
     * @param protocol the group's `group.protocol`
     */
    record Shape(String topic, double share, int recordBytes, int run, int lagBytes, String protocol) {}

    private static final int FILLER_BYTES = 1 << 20;
    private static final int WORDS = 8;
    private static final int WORD_BYTES = 256;
    private static final int HEADER_BYTES = Long.BYTES + Integer.BYTES;

    final Shape shape;
    final Clients clients;
    final Meter meter;
    /** For each partition, the offset after the last record that the group has read, and after the last that it has committed. */
    final AtomicLongArray read;
    final AtomicLongArray committed;
    private final AtomicLongArray sent;
    private final AtomicLongArray acknowledged;
    private final List<TopicPartition> partitions;
    private final Progress writing;
    private final Progress reading;
    private final byte[] filler;
    private final List<Future<?>> tasks = new ArrayList<>();
    private volatile double bytesPerSecond;
    private volatile boolean isWritten;

    Stream(Clients clients, Meter meter, Shape shape) {
        this.clients = clients;
        this.meter = meter;
        this.shape = shape;
        partitions = clients.partitionsOf(shape.topic);
        sent = new AtomicLongArray(partitions.size());
        acknowledged = new AtomicLongArray(partitions.size());
        read = new AtomicLongArray(partitions.size());
        committed = new AtomicLongArray(partitions.size());
        writing = new Progress("the write of " + shape.topic, sent, acknowledged);
        reading = new Progress("the read of " + shape.topic, acknowledged, committed);
        filler = filler(FILLER_BYTES + shape.recordBytes);
    }

    /** A few random words in random order. The bucket's file system can compress that, and a misplaced part still shows. */
    private static byte[] filler(int length) {
        var chance = new Random(1);
        var words = new byte[WORDS * WORD_BYTES];
        chance.nextBytes(words);
        var bytes = ByteBuffer.allocate(length);
        while (bytes.hasRemaining()) {
            bytes.put(words, chance.nextInt(WORDS) * WORD_BYTES, Math.min(WORD_BYTES, bytes.remaining()));
        }
        return bytes.array();
    }

    void start() {
        BooleanSupplier isDone = () -> isWritten && reading.isComplete();
        tasks.add(clients.start("the producer of " + shape.topic, this::write));
        tasks.add(clients.start("the lasting member of " + shape.topic, () -> new Member(this).read(isDone)));
        tasks.add(clients.start("the passing member of " + shape.topic, () -> {
            while (!isDone.getAsBoolean()) {
                // A member that closes while it waits to join can't leave. The group would wait for one session after the other.
                var member = new Member(this);
                member.read(() -> member.secondsWithPartitions() > 40 || isDone.getAsBoolean());
                for (int second = 0; second < 20 && !isDone.getAsBoolean(); second++) {
                    Thread.sleep(1_000);
                }
            }
        }));
    }

    void offer(long allStreams) {
        bytesPerSecond = allStreams * shape.share;
    }

    private void write() throws InterruptedException {
        var chance = new Random(1);
        int runBytes = shape.run * shape.recordBytes;
        Map<String, Object> settings = Map.of("batch.size", 2 * runBytes, "linger.ms", 20);
        try (var producer = clients.producer(shape.topic, settings)) {
            double allowedBytes = 0;
            for (double before = Clients.now(); !clients.isFinishing; Thread.sleep(10)) {
                double now = Clients.now();
                // Load that couldn't be sent isn't made up for later.
                allowedBytes = Math.min(allowedBytes + (now - before) * bytesPerSecond, runBytes + bytesPerSecond);
                before = now;
                for (int tries = 0; allowedBytes >= runBytes && tries < partitions.size(); tries++) {
                    int partition = chance.nextInt(partitions.size());
                    if ((sent.get(partition) - committed.get(partition)) * shape.recordBytes < shape.lagBytes) {
                        allowedBytes -= runBytes;
                        sendRun(producer, partition);
                    }
                }
            }
        } finally {
            isWritten = true;
        }
    }

    private void sendRun(KafkaProducer<byte[], byte[]> producer, int partition) {
        for (int count = 0; count < shape.run; count++) {
            long number = sent.getAndIncrement(partition);
            double sentAt = Clients.now();
            producer.send(new ProducerRecord<>(shape.topic, partition, null, valueOf(partition, number)), (place, error) -> {
                if (error != null || place.offset() != number) {
                    String answer = error == null ? "was acknowledged at the offset " + place.offset() : "has failed: " + error;
                    clients.violation("record " + number + " of " + shape.topic + "-" + partition + " " + answer);
                }
                acknowledged.accumulateAndGet(partition, number + 1, Math::max);
                meter.onAcknowledged(shape.recordBytes, sentAt);
            });
        }
    }

    private byte[] valueOf(int partition, long number) {
        int from = (int) ((number * 8_191 + partition * 127) % FILLER_BYTES);
        var value = ByteBuffer.allocate(shape.recordBytes).putLong(number).putInt(partition);
        return value.put(filler, from, shape.recordBytes - HEADER_BYTES).array();
    }

    /** `expected` is the offset after the reader's previous record of the partition, or null for its first. */
    void check(ConsumerRecord<byte[], byte[]> record, Long expected) {
        String place = shape.topic + "-" + record.partition() + " at the offset " + record.offset();
        if (!Arrays.equals(record.value(), valueOf(record.partition(), record.offset()))) {
            clients.violation(place + " has a wrong record, with the number " + ByteBuffer.wrap(record.value()).getLong());
        } else if (expected != null && record.offset() != expected) {
            clients.violation("a consumer goes on in " + place + " instead of " + expected);
        }
    }

    /** Reads from the start until all that was acknowledged before, and returns the number of records. */
    long replay(BooleanSupplier isCancelled) {
        long[] ends = partitions.stream().mapToLong(partition -> acknowledged.get(partition.partition())).toArray();
        var unread = new HashSet<>(partitions.stream().filter(partition -> ends[partition.partition()] > 0).toList());
        var next = new Long[ends.length];
        long count = 0;
        try (var consumer = clients.consumer("replay-" + shape.topic, Map.of("auto.offset.reset", "none"))) {
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            while (!unread.isEmpty() && !isCancelled.getAsBoolean()) {
                try {
                    var records = consumer.poll(Duration.ofMillis(200));
                    for (var record : records) {
                        check(record, next[record.partition()]);
                        next[record.partition()] = record.offset() + 1;
                    }
                    count += records.count();
                    meter.replayed.add((long) records.count() * shape.recordBytes);
                    var whole = records.partitions().stream().filter(it -> next[it.partition()] >= ends[it.partition()]).toList();
                    // A paused partition would keep its last fetch, and with it the whole answer. Hundreds of those fill the heap.
                    if (unread.removeAll(whole)) {
                        consumer.assign(unread);
                    }
                } catch (OffsetOutOfRangeException overtaken) {
                    overtaken.offsetOutOfRangePartitions().forEach(this::checkRetention);
                    overtaken.partitions().forEach(partition -> next[partition.partition()] = null);
                    consumer.seekToBeginning(overtaken.partitions());
                }
            }
        }
        return count;
    }

    /** Retention keeps twice the allowed lag. Records in the newer half of that must be there. */
    private void checkRetention(TopicPartition partition, long offset) {
        if ((sent.get(partition.partition()) - offset) * shape.recordBytes < shape.lagBytes) {
            clients.violation("the offset " + offset + " of " + partition + " is out of range, although retention must keep it");
        }
    }

    double writeWait() {
        return writing.longestWait();
    }

    double readWait() {
        return reading.longestWait();
    }

    void finish() throws Exception {
        for (var task : tasks) {
            task.get();
        }
    }

    void audit() throws Exception {
        var ends = clients.endsOf(partitions);
        try (var consumer = clients.consumer("audit", Map.of("group.id", shape.topic))) {
            var commits = Clients.patiently(() -> consumer.committed(new HashSet<>(partitions)));
            var starts = Clients.patiently(() -> consumer.beginningOffsets(partitions));
            for (var partition : partitions) {
                long end = acknowledged.get(partition.partition());
                long commit = commits.get(partition) == null ? 0 : commits.get(partition).offset();
                if (ends.get(partition) != end || commit != end) {
                    clients.violation(partition + " ends at " + ends.get(partition) + " and its group at " + commit + ", instead of " + end);
                    return;
                }
                if (starts.get(partition) > 0) {
                    checkRetention(partition, starts.get(partition) - 1);
                }
            }
        }
        long all = ends.values().stream().mapToLong(end -> end).sum();
        System.out.println("result " + shape.topic + ": the group has read " + all + " records. " + replay(() -> false) + " were restored.");
    }
}
