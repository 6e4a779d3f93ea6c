// Checks share groups (KIP-932) with KafkaShareConsumer, from 4.1 on. Prints 'ok' and 'FAIL' lines. QUICK leaves out the quota.
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.LongStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.GroupNotEmptyException;
import org.apache.kafka.common.serialization.StringDeserializer;

public final class ShareConsumers {
    private static final Duration POLL = Duration.ofMillis(100);

    public static void main(String[] arguments) {
        Clients.connect(arguments[0]);
        Clients.check("share groups: implicit acknowledgements, then a reset and the group's end", ShareConsumers::lifeOfAGroup);
        Clients.check("share groups: a closed member's records go to the next one", ShareConsumers::handOver);
        Clients.check("share groups: a released record ends at the delivery limit", ShareConsumers::deliveryLimit);
        Clients.check("share groups: read_committed skips aborted records", ShareConsumers::readCommitted);
        Clients.check("share groups: rejected and exhausted records become dead letters", ShareConsumers::deadLetters);
        if (System.getenv().getOrDefault("QUICK", "").isEmpty()) {
            Clients.check("share groups: a member above its quota waits, and no record waits for its lock", ShareConsumers::quota);
        }
        // Both came with 4.2.
        if (ConsumerConfig.configNames().contains("share.acquire.mode")) {
            Clients.check("share groups: only record_limit splits a batch among members", ShareConsumers::acquireModes);
            Clients.check("share groups: a renewed record stays with its member", ShareConsumers::renewal);
        }
        Clients.end();
    }

    private static void lifeOfAGroup() throws Exception {
        String name = queue("life", 3, Map.of());
        Clients.fill(name, 300);
        try (var member = member(name, Map.of("share.acknowledgement.mode", "implicit"))) {
            Clients.expect(300L, take(member, 300, record -> null).stream().map(ConsumerRecord::value).distinct().count());
            var group = Clients.get(Clients.admin.describeShareGroups(List.of(name)).all()).get(name);
            Clients.expect("Stable", group.groupState().toString());
            Clients.expect(3, group.members().iterator().next().assignment().topicPartitions().size());
            Clients.refused(GroupNotEmptyException.class, () -> Clients.get(Clients.admin.deleteShareGroups(List.of(name)).all()));
        }
        awaitEmpty(name);
        Clients.get(Clients.admin.alterShareGroupOffsets(name, Map.of(new TopicPartition(name, 1), 7L)).all());
        try (var member = member(name, Map.of())) {
            var again = take(member, 1, record -> AcknowledgeType.ACCEPT).get(0);
            Clients.expect("1 7/1", again.partition() + " " + delivery(again));
        }
        awaitEmpty(name);
        Clients.get(Clients.admin.deleteShareGroups(List.of(name)).all());
    }

    private static void handOver() throws Exception {
        String name = queue("hand-over", 1, Map.of());
        writeBatch(name, 3);
        try (var first = member(name, Map.of())) {
            take(first, 3, record -> record.offset() == 1 ? AcknowledgeType.ACCEPT : null);
        }
        try (var second = member(name, Map.of())) {
            Clients.expect(List.of("0/2", "2/2"), deliveries(take(second, 2, record -> AcknowledgeType.ACCEPT)));
        }
    }

    private static void deliveryLimit() throws Exception {
        String name = queue("limit", 1, Map.of("share.delivery.count.limit", "5"));
        writeBatch(name, 1);
        try (var member = member(name, Map.of())) {
            Clients.expect(List.of("0/1", "0/2", "0/3", "0/4", "0/5"), deliveries(take(member, 5, record -> AcknowledgeType.RELEASE)));
            // A sixth delivery would come before the next record.
            writeBatch(name, 1);
            Clients.expect(List.of("1/1"), deliveries(take(member, 1, record -> AcknowledgeType.ACCEPT)));
        }
    }

    private static void readCommitted() throws Exception {
        String name = queue("committed", 1, Map.of("share.isolation.level", "read_committed"));
        try (var producer = Clients.producer(Map.of("transactional.id", name))) {
            producer.initTransactions();
            for (String value : List.of("first", "aborted", "last")) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>(name, value)).get();
                if (value.equals("aborted")) {
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                }
            }
        }
        try (var member = member(name, Map.of())) {
            var records = take(member, 2, record -> AcknowledgeType.ACCEPT);
            Clients.expect(List.of("first", "last"), records.stream().map(ConsumerRecord::value).toList());
        }
    }

    private static void deadLetters() throws Exception {
        String letters = "dlq." + Clients.RUN;
        var topic = new NewTopic(letters, 1, (short) 3);
        Clients.get(Clients.admin.createTopics(List.of(topic.configs(Map.of("errors.deadletterqueue.group.enable", "true")))).all());
        String name = queue("letters", 1, Map.of("errors.deadletterqueue.topic.name", letters,
            "errors.deadletterqueue.copy.record.enable", "true", "share.delivery.count.limit", "2"));
        writeBatch(name, 3);
        List<AcknowledgeType> answers = List.of(AcknowledgeType.REJECT, AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE);
        try (var member = member(name, Map.of())) {
            take(member, 4, record -> answers.get((int) record.offset()));
        }
        var found = Clients.readAll(letters, 1, 2).stream().map(letter ->
            String.join(" ", letter.value(), header(letter, "topic"), header(letter, "offset"), header(letter, "delivery.count")));
        Clients.expect(List.of("value 0 " + name + " 0 1", "value 2 " + name + " 2 2"), found.sorted().toList());
    }

    private static void quota() throws Exception {
        String name = queue("quota", 1, Map.of());
        try (var producer = Clients.producer(Map.of("batch.size", "0"))) {
            for (int number = 0; number < 24; number++) {
                producer.send(new ProducerRecord<>(name, "x".repeat(10_000)));
            }
        }
        Clients.limited("consumer_byte_rate", 20_000.0, client -> {
            try (var member = member(name, Map.of("client.id", client, "max.poll.records", "12"))) {
                var records = take(member, 24, record -> AcknowledgeType.ACCEPT);
                Clients.expect(LongStream.range(0, 24).mapToObj(offset -> offset + "/1").toList(), deliveries(records));
                Clients.until("a throttle time", () -> member.poll(POLL).isEmpty() && member.metrics().values().stream().anyMatch(metric ->
                    metric.metricName().name().equals("fetch-throttle-time-max") && (Double) metric.metricValue() > 0));
            }
        });
    }

    private static void acquireModes() throws Exception {
        String name = queue("modes", 1, Map.of());
        writeBatch(name, 20);
        try (var strict = member(name, Map.of("share.acquire.mode", "record_limit", "max.poll.records", "3"));
            var lenient = member(name, Map.of("share.acquire.mode", "batch_optimized", "max.poll.records", "3"))) {
            Clients.expect(List.of("0/1", "1/1", "2/1"), deliveries(take(strict, 1, record -> null)));
            var rest = take(lenient, 1, record -> AcknowledgeType.ACCEPT);
            // Java's client fetches once more if a response arrives just as a poll begins. Then `strict` holds three more records.
            long first = rest.get(0).offset() == 6 ? 6 : 3;
            Clients.expect(LongStream.range(first, 20).mapToObj(offset -> offset + "/1").toList(), deliveries(rest));
        }
    }

    private static void renewal() throws Exception {
        String name = queue("renewal", 1, Map.of());
        writeBatch(name, 1);
        try (var member = member(name, Map.of())) {
            Clients.expect(List.of("0/1", "0/1"), deliveries(take(member, 2, record -> AcknowledgeType.valueOf("RENEW"))));
            Clients.expect(List.of("0/1"), deliveries(take(member, 1, record -> AcknowledgeType.ACCEPT)));
        }
    }

    /** Creates a topic, and the settings of a group with the same name. A broker that has the topic has the settings, too. */
    private static String queue(String name, int partitions, Map<String, String> settings) throws Exception {
        configure(Clients.admin, Clients.RUN + "-share-" + name, settings);
        return Clients.create("share-" + name, partitions, Map.of());
    }

    /** Makes the group begin at the oldest record, and gives it more settings. */
    static void configure(Admin admin, String group, Map<String, String> more) throws Exception {
        Map<String, String> settings = new HashMap<>(more);
        settings.put("share.auto.offset.reset", "earliest");
        var changes = settings.entrySet().stream()
            .map(one -> new AlterConfigOp(new ConfigEntry(one.getKey(), one.getValue()), AlterConfigOp.OpType.SET));
        Clients.get(admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), changes.toList())).all());
    }

    private static void writeBatch(String topic, int count) {
        try (var producer = Clients.producer(Map.of("linger.ms", "15000"))) {
            for (int number = 0; number < count; number++) {
                producer.send(new ProducerRecord<>(topic, "value " + number));
            }
        }
    }

    private static KafkaShareConsumer<String, String> member(String name, Map<String, String> more) {
        Map<String, Object> settings = new HashMap<>(more);
        settings.put("bootstrap.servers", Clients.bootstrap);
        return subscribed(settings, name, name);
    }

    static KafkaShareConsumer<String, String> subscribed(Map<String, Object> settings, String group, String topic) {
        settings.putIfAbsent("share.acknowledgement.mode", "explicit");
        settings.putAll(Map.of("group.id", group, "fetch.max.wait.ms", "100"));
        var member = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        member.subscribe(List.of(topic));
        return member;
    }

    /** Polls at least `count` records, and commits each poll. `answer` gives a record's acknowledgement, or null for none. */
    static List<ConsumerRecord<String, String>> take(KafkaShareConsumer<String, String> member, int count,
        Function<ConsumerRecord<String, String>, AcknowledgeType> answer) throws Exception {
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        Clients.until(count + " records", () -> {
            for (var record : member.poll(POLL)) {
                records.add(record);
                AcknowledgeType type = answer.apply(record);
                if (type != null) {
                    member.acknowledge(record, type);
                }
            }
            member.commitSync().forEach((partition, error) -> Clients.expect(Optional.empty(), error));
            return records.size() >= count;
        });
        return records;
    }

    private static void awaitEmpty(String group) throws Exception {
        Clients.until(group + " is empty", () ->
            Clients.get(Clients.admin.describeShareGroups(List.of(group)).all()).get(group).members().isEmpty());
    }

    /** The offset and the delivery count, as in 7/1. */
    private static String delivery(ConsumerRecord<String, String> record) {
        return record.offset() + "/" + record.deliveryCount().orElseThrow();
    }

    private static List<String> deliveries(List<ConsumerRecord<String, String>> records) {
        return records.stream().map(ShareConsumers::delivery).toList();
    }

    private static String header(ConsumerRecord<String, String> letter, String name) {
        return new String(letter.headers().lastHeader("__dlq.errors." + name).value(), StandardCharsets.UTF_8);
    }
}
