import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Future;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/** A topic whose Avro records the brokers check against their schema. A share group must deliver each, and again if it was released. */
final class Queue {
    private static final String TOPIC = "soak-queue";
    /** The id of the cluster's first schema. */
    private static final int SCHEMA_ID = 1;
    private static final int PENDING_MAX = 10_000;
    /** The records of about two minutes, which retention must have kept. */
    private static final int RECENT = 2_000;

    private final Clients clients;
    private final List<TopicPartition> partitions;
    /** The numbers that no worker has accepted yet, with the time at which they were sent. */
    private final ConcurrentSkipListMap<Long, Double> pending = new ConcurrentSkipListMap<>();
    private final List<Future<?>> tasks = new ArrayList<>();
    private volatile long sent;
    private volatile boolean isWritten;

    Queue(Clients clients) {
        this.clients = clients;
        partitions = clients.partitionsOf(TOPIC);
    }

    void start() {
        tasks.add(clients.start("the producer of " + TOPIC, this::write));
        tasks.add(clients.start("the lasting worker of " + TOPIC, () -> work(Double.MAX_VALUE)));
        tasks.add(clients.start("the passing worker of " + TOPIC, () -> {
            while (!isDone()) {
                work(Clients.now() + 45);
            }
        }));
    }

    private boolean isDone() {
        return isWritten && pending.isEmpty();
    }

    /** Confluent's framing, and then a record with one long, in Avro's zigzag encoding. */
    private static byte[] valueOf(long number) {
        var value = ByteBuffer.allocate(15).put((byte) 0).putInt(SCHEMA_ID);
        long rest = number << 1;
        for (; rest > 0x7f; rest >>>= 7) {
            value.put((byte) (rest | 0x80));
        }
        return Arrays.copyOf(value.put((byte) rest).array(), value.position());
    }

    /** The records take the partitions in turn, so a record's place follows from its number. */
    private void write() throws InterruptedException {
        try (var producer = clients.producer(TOPIC, Map.of())) {
            for (; !clients.isFinishing; Thread.sleep(50)) {
                if (pending.size() < PENDING_MAX) {
                    long number = sent;
                    sent = number + 1;
                    pending.put(number, Clients.now());
                    producer.send(new ProducerRecord<>(TOPIC, (int) (number % partitions.size()), null, valueOf(number)), (place, error) -> {
                        if (error != null || place.offset() != number / partitions.size()) {
                            clients.violation("record " + number + " of " + TOPIC + " got " + (error == null ? place : error));
                        }
                    });
                }
            }
        } finally {
            isWritten = true;
        }
    }

    /** Returns the record's number. */
    private long checked(ConsumerRecord<byte[], byte[]> record) {
        long number = record.offset() * partitions.size() + record.partition();
        if (!Arrays.equals(record.value(), valueOf(number))) {
            clients.violation(TOPIC + "-" + record.partition() + " has a wrong record at the offset " + record.offset());
        }
        return number;
    }

    private void work(double until) {
        try (var consumer = clients.shareConsumer(TOPIC)) {
            consumer.subscribe(List.of(TOPIC));
            while (!isDone() && Clients.now() < until) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    long number = checked(record);
                    boolean isReleased = number % 50 == 0 && record.deliveryCount().orElseThrow() == 1;
                    consumer.acknowledge(record, isReleased ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
                    if (!isReleased) {
                        pending.remove(number);
                    }
                }
            }
        }
    }

    double deliveryWait() {
        var oldest = pending.firstEntry();
        return oldest == null ? 0 : Clients.now() - oldest.getValue();
    }

    void finish() throws Exception {
        for (var task : tasks) {
            task.get();
        }
    }

    void audit() throws Exception {
        long restored = clients.endsOf(partitions).values().stream().mapToLong(end -> end).sum();
        if (restored != sent) {
            clients.violation("the end offsets of " + TOPIC + " add up to " + restored + ", instead of " + sent);
        }
        long first = Math.max(0, sent - RECENT);
        var unread = LongStream.range(first, sent).boxed().collect(Collectors.toCollection(HashSet::new));
        try (var consumer = clients.consumer("audit", Map.of("auto.offset.reset", "none"))) {
            consumer.assign(partitions);
            partitions.forEach(partition -> consumer.seek(partition, first / partitions.size()));
            while (!unread.isEmpty() && restored == sent) {
                consumer.poll(Duration.ofMillis(200)).forEach(record -> unread.remove(checked(record)));
            }
        }
        System.out.println("result " + TOPIC + ": the share group has accepted " + sent + " records. The latest were read after the restore.");
    }
}
