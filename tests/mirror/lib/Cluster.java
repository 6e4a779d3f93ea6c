import java.io.IOException;
import java.io.StringReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** One user's clients of a cluster, which is Kafka or Klamm. */
final class Cluster {
    final String servers;
    private final Properties login;
    private Admin admin;

    Cluster(String servers, String login) throws IOException {
        this.servers = servers;
        this.login = parse(login);
    }

    /** Of two lines with the same key, the later one counts. */
    static Properties parse(String lines) throws IOException {
        Properties properties = new Properties();
        properties.load(new StringReader(lines));
        return properties;
    }

    /** The address, the login, and more settings as KEY=VALUE. */
    Properties settings(String... more) throws IOException {
        Properties settings = parse(String.join("\n", more));
        settings.putAll(login);
        settings.put("bootstrap.servers", servers);
        return settings;
    }

    synchronized Admin admin() throws IOException {
        if (admin == null) admin = Admin.create(settings());
        return admin;
    }

    KafkaProducer<String, String> producer(String... more) throws IOException {
        return new KafkaProducer<>(settings(more), new StringSerializer(), new StringSerializer());
    }

    KafkaConsumer<String, String> consumer(String... more) throws IOException {
        Properties settings = settings("auto.offset.reset=earliest", "enable.auto.commit=false", "allow.auto.create.topics=false",
            "isolation.level=read_committed", "fetch.max.wait.ms=100", String.join("\n", more));
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    int size() {
        return servers.split(",").length;
    }

    void awaitBrokers() throws Exception {
        Checks.await(servers + " have started", () -> admin().describeCluster().nodes().get().size() == size());
    }

    void create(String topic, int partitions, Map<String, String> configs) throws Exception {
        admin().createTopics(List.of(new NewTopic(topic, partitions, (short) size()).configs(configs))).all().get();
        Checks.await(topic + " has leaders", () -> sum(partitions(topic), OffsetSpec.latest()) == 0);
    }

    List<TopicPartitionInfo> describe(String topic) throws Exception {
        return admin().describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions();
    }

    void awaitInSync(String topic) throws Exception {
        Checks.await(topic + " is in sync", () -> describe(topic).stream().allMatch(partition -> partition.isr().size() == size()));
    }

    List<TopicPartition> partitions(String topic) throws Exception {
        return describe(topic).stream().map(partition -> new TopicPartition(topic, partition.partition())).toList();
    }

    /** The sum of the partitions' start or end offsets. */
    long sum(List<TopicPartition> partitions, OffsetSpec which) throws Exception {
        var asked = partitions.stream().collect(Collectors.toMap(partition -> partition, partition -> which));
        return admin().listOffsets(asked).all().get().values().stream().mapToLong(found -> found.offset()).sum();
    }

    /** All records of the topic, ordered by partition and offset. */
    List<ConsumerRecord<String, String>> read(String topic, String... settings) throws Exception {
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        try (var consumer = consumer(settings)) {
            consumer.assign(partitions(topic));
            var ends = consumer.endOffsets(consumer.assignment());
            Checks.await(topic + " is read", () -> {
                consumer.poll(Duration.ofMillis(100)).forEach(records::add);
                return ends.entrySet().stream().allMatch(end -> consumer.position(end.getKey()) >= end.getValue());
            });
        }
        records.sort(Comparator.comparingInt(ConsumerRecord::partition));
        return records;
    }

    /** Like `read`, with a line for each record that has all its fields. */
    List<String> dump(String topic, String... settings) throws Exception {
        return read(topic, settings).stream().map(record -> "%d@%d %d %s=%s %s".formatted(record.partition(), record.offset(),
            record.timestamp(), record.key(), record.value(), Arrays.toString(record.headers().toArray()))).toList();
    }

    List<String> values(String topic) throws Exception {
        return read(topic).stream().map(ConsumerRecord::value).toList();
    }

    /** Sends the records with the numbers from 0 to below `count`, and waits until all are acknowledged. */
    static void send(KafkaProducer<String, String> producer, int count, IntFunction<ProducerRecord<String, String>> record) throws Exception {
        var sent = IntStream.range(0, count).mapToObj(record).map(producer::send).toList();
        producer.flush();
        for (var answer : sent) answer.get();
    }
}
