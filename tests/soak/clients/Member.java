import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.RetriableException;

/** A member of a stream's group. It must begin a partition between the group's last commit and the last record that the group has read. */
final class Member implements ConsumerRebalanceListener {
    private final Stream stream;
    private final KafkaConsumer<byte[], byte[]> consumer;
    private final Map<Integer, Long> committedAtAssignment = new HashMap<>();
    private final Map<Integer, Long> next = new HashMap<>();
    private double assignedAt = Double.POSITIVE_INFINITY;

    Member(Stream stream) {
        this.stream = stream;
        String topic = stream.shape.topic();
        consumer = stream.clients.consumer(
            "member-" + topic, Map.of("group.id", topic, "group.protocol", stream.shape.protocol(), "auto.offset.reset", "earliest"));
    }

    void read(BooleanSupplier isDone) {
        try (consumer) {
            consumer.subscribe(List.of(stream.shape.topic()), this);
            double commitsAt = 0;
            while (!isDone.getAsBoolean()) {
                consumer.poll(Duration.ofMillis(200)).forEach(this::take);
                if (Clients.now() > commitsAt) {
                    commit();
                    commitsAt = Clients.now() + 1;
                }
            }
        }
    }

    /** The time since it has first got some. */
    double secondsWithPartitions() {
        return Math.max(0, Clients.now() - assignedAt);
    }

    private void take(ConsumerRecord<byte[], byte[]> record) {
        int partition = record.partition();
        Long expected = next.put(partition, record.offset() + 1);
        stream.check(record, expected);
        long lowest = committedAtAssignment.get(partition);
        long highest = stream.read.getAndAccumulate(partition, record.offset() + 1, Math::max);
        if (expected == null && (record.offset() < lowest || record.offset() > highest)) {
            String place = record.topic() + "-" + partition + " at " + record.offset();
            stream.clients.violation("a member begins " + place + ". The group had committed " + lowest + ", and read up to " + highest);
        }
        stream.meter.read.add(record.value().length);
    }

    private void commit() {
        var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
        next.forEach((partition, offset) -> {
            if (offset > stream.committed.get(partition)) {
                offsets.put(new TopicPartition(stream.shape.topic(), partition), new OffsetAndMetadata(offset));
            }
        });
        try {
            consumer.commitSync(offsets, Duration.ofSeconds(10));
            offsets.forEach((partition, offset) -> stream.committed.accumulateAndGet(partition.partition(), offset.offset(), Math::max));
        } catch (RetriableException | RebalanceInProgressException | CommitFailedException refused) {
            // The next commit repeats these offsets, or another member reads the records again.
        }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        if (!partitions.isEmpty()) {
            assignedAt = Math.min(assignedAt, Clients.now());
        }
        partitions.forEach(partition -> committedAtAssignment.put(partition.partition(), stream.committed.get(partition.partition())));
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        commit();
        onPartitionsLost(partitions);
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        partitions.forEach(partition -> next.remove(partition.partition()));
    }
}
