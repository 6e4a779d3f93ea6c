import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.header.internals.RecordHeader;

/** Topics that a copy through a consumer and a producer gets wrong. */
final class OldTopics {
    private static final String UNCOMMITTED = "isolation.level=read_uncommitted";
    private static final long MONTH_AGO = System.currentTimeMillis() - Duration.ofDays(30).toMillis();

    static void create(Cluster kafka) throws Exception {
        createArchive(kafka, "archive");
        createTrimmed(kafka);
        kafka.create("payments", 2, Map.of());
        pay(kafka);
        kafka.create("prices", 1, Map.of("cleanup.policy", "compact", "segment.ms", "100", "min.cleanable.dirty.ratio", "0.01"));
        Checks.await("compaction has left gaps in prices", () -> {
            changePrices(kafka, "item-3");
            var records = kafka.read("prices");
            return records.get(records.size() - 1).offset() >= records.size();
        });
    }

    private static void createArchive(Cluster cluster, String topic) throws Exception {
        cluster.create(topic, 3, Map.of());
        try (var producer = cluster.producer("compression.type=zstd")) {
            Cluster.send(producer, 1000, n -> new ProducerRecord<>(topic, n % 3, MONTH_AGO + n, null, "" + n,
                List.of(new RecordHeader("trace", new byte[] {(byte) n}))));
        }
    }

    /** Three batches of 100 records. The log starts in the middle of the second one. */
    private static void createTrimmed(Cluster kafka) throws Exception {
        kafka.create("trimmed", 1, Map.of());
        try (var producer = kafka.producer("linger.ms=60000")) {
            for (int batch = 0; batch < 3; batch++) Cluster.send(producer, 100, n -> new ProducerRecord<>("trimmed", 0, null, "" + n));
        }
        kafka.admin().deleteRecords(Map.of(new TopicPartition("trimmed", 0), RecordsToDelete.beforeOffset(150))).all().get();
    }

    /** Commits 500 records, and aborts 500. */
    static void pay(Cluster cluster) throws Exception {
        try (var producer = cluster.producer("transactional.id=payments")) {
            producer.initTransactions();
            for (boolean commits : List.of(true, false, true, false)) {
                producer.beginTransaction();
                Cluster.send(producer, 250, n -> new ProducerRecord<>("payments", n % 2, null, commits ? "paid" : "aborted"));
                if (commits) producer.commitTransaction();
                else producer.abortTransaction();
            }
        }
    }

    static void changePrices(Cluster cluster, String deletedKey) throws Exception {
        try (var producer = cluster.producer("compression.type=gzip")) {
            Cluster.send(producer, 100, n -> new ProducerRecord<>("prices", "item-" + n % 10, "" + System.nanoTime()));
            producer.send(new ProducerRecord<>("prices", deletedKey, null)).get();
        }
    }

    /** Waits until every broker has deleted records of the archive's age from a topic with the default retention. */
    static void awaitRetention(Cluster klamm) throws Exception {
        createArchive(klamm, "expiring");
        Checks.await("retention has run", () -> klamm.sum(klamm.partitions("expiring"), OffsetSpec.earliest()) == 1000);
    }

    static void requireSameOffsets(Cluster kafka, Cluster klamm) throws Exception {
        for (var topic : Map.of("archive", 1000, "trimmed", 150, "payments", 1000).entrySet()) {
            List<String> records = klamm.dump(topic.getKey(), UNCOMMITTED);
            Checks.same(topic.getKey(), kafka.dump(topic.getKey(), UNCOMMITTED), records);
            Checks.require(records.size() == topic.getValue(), topic + " has " + records.size() + " records");
        }
        requireSameResults(kafka, klamm, 500);
    }

    static void requireSameResults(Cluster kafka, Cluster klamm, int payments) throws Exception {
        for (Cluster cluster : List.of(kafka, klamm)) {
            Checks.same("committed payments", Collections.nCopies(payments, "paid"), cluster.values("payments"));
        }
        Checks.same("prices", lastPrices(kafka), lastPrices(klamm));
    }

    private static List<Map.Entry<String, String>> lastPrices(Cluster cluster) throws Exception {
        Map<String, String> prices = new TreeMap<>();
        cluster.read("prices").forEach(record -> prices.compute(record.key(), (key, before) -> record.value()));
        Checks.require(prices.size() == 9, "one of ten prices must be deleted: " + prices);
        return List.copyOf(prices.entrySet());
    }
}
