import java.lang.reflect.Field;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ProducerFencedException;

/** Checks transactions. Clients since 4.0 use the protocol of KIP-890, older ones that of KIP-98. A topic's name is also the transactional id. */
public final class Transactions {
    private static final int PARTITIONS = 3;
    private static final Map<String, String> COMMITTED = Map.of("isolation.level", "read_committed", "fetch.max.wait.ms", "100");

    public static void main(String[] arguments) {
        Clients.connect(arguments[0]);
        Clients.check("read_committed gets committed transactions, and no aborted ones", Transactions::commitAndAbort);
        Clients.check("a new producer fences the old one, and aborts its transaction", Transactions::fencing);
        Clients.check("offsets are committed and aborted with their transaction", Transactions::offsets);
        Clients.check("an open transaction is listed, described and fenced by the AdminClient", Transactions::admin);
        Clients.check("a transaction is committed twice with a stored producer id and epoch, as Flink does", Transactions::resumed);
        Clients.end();
    }

    private static void commitAndAbort() throws Exception {
        String topic = Clients.create("transactions", PARTITIONS, Map.of());
        try (var producer = initialized(topic)) {
            begin(producer, topic, "first");
            producer.commitTransaction();
            begin(producer, topic, "aborted");
            producer.abortTransaction();
            begin(producer, topic, "last");
            producer.commitTransaction();
        }
        expectCommitted(topic, "first", "last");
        Clients.expect(3 * PARTITIONS, Clients.readAll(topic, PARTITIONS, 3 * PARTITIONS).size());
    }

    private static void fencing() throws Exception {
        String topic = Clients.create("fencing", PARTITIONS, Map.of());
        try (var old = initialized(topic)) {
            begin(old, topic, "old");
            try (var next = initialized(topic)) {
                expectFenced(old);
                begin(next, topic, "new");
                next.commitTransaction();
            }
        }
        expectCommitted(topic, "new");
    }

    private static void offsets() throws Exception {
        String topic = Clients.create("transaction-offsets", 1, Map.of());
        var partition = new TopicPartition(topic, 0);
        try (var producer = initialized(topic); var member = Clients.consumer(topic, COMMITTED)) {
            member.subscribe(List.of(topic));
            Clients.assigned(1, member);
            // Completes the OffsetFetch of the assignment. `committed` would otherwise return its old response.
            member.position(partition);
            producer.beginTransaction();
            producer.sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(4)), member.groupMetadata());
            producer.commitTransaction();
            producer.beginTransaction();
            producer.sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(9)), member.groupMetadata());
            producer.abortTransaction();
            Clients.expect(4L, member.committed(Set.of(partition)).get(partition).offset());
        }
    }

    private static void admin() throws Exception {
        String topic = Clients.create("transaction-admin", PARTITIONS, Map.of());
        try (var producer = initialized(topic)) {
            begin(producer, topic, "open");
            var described = Clients.get(Clients.admin.describeTransactions(List.of(topic)).description(topic));
            Clients.expect(partitions(topic), described.topicPartitions());
            var listed = Clients.admin.listTransactions(new ListTransactionsOptions().filterProducerIds(List.of(described.producerId())));
            Clients.expect(List.of(new TransactionListing(topic, described.producerId(), TransactionState.ONGOING)),
                List.copyOf(Clients.get(listed.all())));
            Clients.get(Clients.admin.fenceProducers(List.of(topic)).all());
            expectFenced(producer);
        }
        expectCommitted(topic);
    }

    /** Flink's sink stores these fields in a checkpoint. After each restart it sets them by reflection, and commits without InitProducerId. */
    private static void resumed() throws Exception {
        String topic = Clients.create("resumed", PARTITIONS, Map.of());
        var writer = initialized(topic);
        begin(writer, topic, "checkpointed");
        Map<Field, Object> checkpoint = new HashMap<>();
        for (Field field : manager(writer).getClass().getDeclaredFields()) {
            if (Set.of("producerIdAndEpoch", "currentState", "transactionStarted", "isTransactionV2Enabled").contains(field.getName())) {
                field.setAccessible(true);
                checkpoint.put(field, field.get(manager(writer)));
            }
        }
        // Without time to close, the producer doesn't abort its transaction.
        writer.close(Duration.ZERO);
        for (int restart = 0; restart < 2; restart++) {
            try (var committer = Clients.producer(Map.of("transactional.id", topic))) {
                for (var stored : checkpoint.entrySet()) {
                    stored.getKey().set(manager(committer), stored.getValue());
                }
                committer.commitTransaction();
            }
            expectCommitted(topic, "checkpointed");
        }
    }

    // Helpers of the checks.

    private static Object manager(KafkaProducer<String, String> producer) throws Exception {
        Field field = KafkaProducer.class.getDeclaredField("transactionManager");
        field.setAccessible(true);
        return field.get(producer);
    }

    private static KafkaProducer<String, String> initialized(String id) {
        var producer = Clients.producer(Map.of("transactional.id", id));
        producer.initTransactions();
        return producer;
    }

    /** Begins a transaction, and writes the value to every partition. */
    private static void begin(KafkaProducer<String, String> producer, String topic, String value) throws Exception {
        producer.beginTransaction();
        for (int partition = 0; partition < PARTITIONS; partition++) {
            producer.send(new ProducerRecord<>(topic, partition, "key", value)).get(30, TimeUnit.SECONDS);
        }
    }

    private static void expectFenced(KafkaProducer<String, String> producer) {
        try {
            producer.commitTransaction();
        } catch (ProducerFencedException expected) {
            return;
        }
        throw new AssertionError("the fenced producer has committed");
    }

    private static Set<TopicPartition> partitions(String topic) {
        Set<TopicPartition> partitions = new HashSet<>();
        for (int partition = 0; partition < PARTITIONS; partition++) {
            partitions.add(new TopicPartition(topic, partition));
        }
        return partitions;
    }

    /** Reads every partition up to its high watermark, so no transaction may stay open. */
    private static void expectCommitted(String topic, String... values) throws Exception {
        try (var all = Clients.consumer(null, Map.of()); var reader = Clients.consumer(null, COMMITTED)) {
            Map<TopicPartition, Long> ends = all.endOffsets(partitions(topic));
            List<ConsumerRecord<String, String>> read = new ArrayList<>();
            reader.assign(ends.keySet());
            Clients.until(topic + " is read", () -> {
                reader.poll(Duration.ofMillis(100)).forEach(read::add);
                return ends.entrySet().stream().allMatch(end -> reader.position(end.getKey()) >= end.getValue());
            });
            for (TopicPartition of : ends.keySet()) {
                Clients.expect(List.of(values), read.stream().filter(record -> record.partition() == of.partition()).map(ConsumerRecord::value).toList());
            }
        }
    }
}
