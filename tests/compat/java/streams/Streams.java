import java.nio.file.Path;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.ConsumerGroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;

/**
 * `Streams SERVERS APPLICATION FOLDER GUARANTEE`: runs a word count with Kafka Streams in several processes. One is closed, another one killed.
 * Each check needs the state that the one before it has left.
 */
public final class Streams {
    static final int PARTITIONS = 3;
    private static final Set<String> ALL = Set.of("0", "1", "2");
    static final List<String> WORDS = List.of("broker", "leader", "follower", "record", "batch", "segment", "offset", "epoch");
    /** The time of the first lines. It is in the past, but within the retention of all stores. */
    private static final long START_MS = (System.currentTimeMillis() / WordCount.HOUR.toMillis() - 6) * WordCount.HOUR.toMillis();

    private final String servers;
    final String application;
    private final Path folder;
    private final String guarantee;
    /** The `group.protocol` of the next instance that starts. */
    String protocol;
    /** The number of acknowledged words, by word, and by word and hour. */
    final Map<String, Long> counts = new HashMap<>();
    private int hour = 0;
    Instance first;
    Instance second;
    Instance third;

    interface Event {
        void run() throws Exception;
    }

    Streams(String[] arguments, String protocol) {
        this.protocol = protocol;
        servers = arguments[0];
        application = arguments[1];
        folder = Path.of(arguments[2]);
        guarantee = arguments[3];
    }

    public static void main(String[] arguments) throws Exception {
        Clients.connect(arguments[0]);
        Streams streams = new Streams(arguments, "classic");
        if (streams.isExactlyOnce()) {
            Clients.check("exactly_once_v2: words are counted", streams::counted);
            Clients.check("exactly_once_v2: the instance is killed while lines flow, another one takes over, all counts are exact", streams::replaced);
            Clients.end();
        }
        Clients.check("words are counted, by hour, and joined with a table", streams::counted);
        Clients.check("internal topics are what Streams asks for", streams::internalTopics);
        Clients.check("a second instance takes its share of the tasks", streams::shared);
        Clients.check("one is closed while lines flow, the other restores its state, all counts are exact", streams::closed);
        Clients.check("one is killed while lines flow, the other restores its state, nothing is lost", streams::killed);
        Clients.check("what went through the repartition topic is deleted there", streams::purged);
        Clients.end();
    }

    void counted() throws Exception {
        for (String topic : List.of("lines", "kinds", "results")) {
            Clients.get(Clients.admin.createTopics(List.of(new NewTopic(topic(topic), PARTITIONS, (short) 3))).all());
        }
        try (var producer = Clients.producer(Map.of())) {
            for (String word : WORDS) {
                producer.send(new ProducerRecord<>(topic("kinds"), word, "a " + word)).get(30, TimeUnit.SECONDS);
            }
        }
        first = start("first");
        writeDuring(() -> { });
        settled(first);
        exact();
    }

    void internalTopics() throws Exception {
        Map<String, Map<String, String>> internal = Map.of(
            topic("words-repartition"), Map.of("cleanup.policy", "delete", "retention.ms", "-1", "segment.bytes", "52428800"),
            topic("counts-changelog"), Map.of("cleanup.policy", "compact"),
            topic("kinds-changelog"), Map.of("cleanup.policy", "compact"),
            // Streams adds a day to the store's retention, because clocks can differ.
            topic("hours-changelog"), Map.of("cleanup.policy", "compact,delete",
                "retention.ms", "" + WordCount.RETENTION.plusDays(1).toMillis()));
        Set<String> existing = Clients.get(Clients.admin.listTopics().names()).stream()
            .filter(name -> name.startsWith(application) && name.matches(".*-(repartition|changelog)")).collect(Collectors.toSet());
        Clients.expect(internal.keySet(), existing);
        for (var topic : internal.entrySet()) {
            var partitions = Clients.get(Release.describe(Clients.admin, topic.getKey())).get(topic.getKey()).partitions();
            Clients.expect(PARTITIONS, partitions.size());
            Clients.expect(true, partitions.stream().allMatch(partition -> partition.replicas().size() == 3));
            var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic.getKey());
            Config config = Clients.get(Clients.admin.describeConfigs(List.of(resource)).all()).get(resource);
            for (var entry : topic.getValue().entrySet()) {
                String found = entry.getKey() + "=" + sorted(config.get(entry.getKey()).value());
                Clients.expect(topic.getKey() + ": " + entry, topic.getKey() + ": " + found);
            }
        }
    }

    private void shared() throws Exception {
        second = start("second");
        balanced(first, second);
        // Its state folder is empty at first.
        until("it restores what it has taken over", () -> !second.restored("counts").isEmpty());
        writeDuring(() -> { });
        settled(first, second);
        exact();
    }

    private void closed() throws Exception {
        writeDuring(first::terminate);
        Clients.expect(true, first.said("closed true"));
        settled(second);
        Clients.expect(ALL, second.restored("counts"));
        exact();
    }

    private void killed() throws Exception {
        third = start("third");
        balanced(second, third);
        writeDuring(second::kill);
        settled(third);
        Clients.expect(ALL, third.restored("counts"));
        noneLost();
    }

    /** Checks that every word is counted at least as often as it was written. */
    void noneLost() throws Exception {
        Map<String, String> results = results();
        Clients.expect(expected().keySet(), results.keySet());
        for (var entry : expected().entrySet()) {
            long found = number(results.get(entry.getKey()));
            if (found < number(entry.getValue())) {
                throw new AssertionError(entry + " was counted, found " + results.get(entry.getKey()));
            }
        }
    }

    private void replaced() throws Exception {
        writeDuring(first::kill);
        second = start("second");
        settled(second);
        exact();
    }

    void purged() throws Exception {
        until("the repartition topic's logs start later", () -> {
            var starts = offsets(topic("words-repartition"), OffsetSpec.earliest());
            return offsets(topic("words-repartition"), OffsetSpec.latest()).entrySet().stream()
                .allMatch(end -> end.getValue() == 0 || starts.get(end.getKey()) > 0);
        });
    }

    // Helpers of the checks.

    /** Waits longer than for other clients, because processes start and session timeouts pass in the meantime. */
    static void until(String what, Callable<Boolean> condition) throws Exception {
        Clients.until(what, 60, condition);
    }

    boolean isExactlyOnce() {
        return guarantee.equals("exactly_once_v2");
    }

    Instance start(String name) throws Exception {
        return new Instance(servers, application, folder.resolve(name), guarantee, protocol);
    }

    private String topic(String name) {
        return application + "-" + name;
    }

    /** Writes lines of the next hour before, during and after the event. */
    void writeDuring(Event event) throws Exception {
        AtomicInteger acknowledged = new AtomicInteger();
        AtomicBoolean over = new AtomicBoolean();
        var writer = CompletableFuture.runAsync(() -> {
            try (var producer = Clients.producer(Map.of("linger.ms", "0"))) {
                int last = 200;
                for (int line = 0; line < last; line++) {
                    String words = word(line) + " " + word(line / 2) + " " + word(line / 3);
                    long time = START_MS + hour * WordCount.HOUR.toMillis() + line;
                    producer.send(new ProducerRecord<>(topic("lines"), line % PARTITIONS, time, null, words)).get(30, TimeUnit.SECONDS);
                    for (String word : words.split(" ")) {
                        counts.merge(word, 1L, Long::sum);
                        counts.merge(word + "@" + (time - line), 1L, Long::sum);
                    }
                    if (acknowledged.incrementAndGet() > 100 && !over.get()) {
                        last = line + 100;
                    }
                }
            } catch (Exception error) {
                throw new AssertionError("not acknowledged", error);
            }
        });
        until("a hundred lines are acknowledged", () -> acknowledged.get() >= 100 || writer.isDone());
        event.run();
        over.set(true);
        writer.get(60, TimeUnit.SECONDS);
        hour++;
    }

    private static String word(int index) {
        return WORDS.get(index % WORDS.size());
    }

    /** Waits until every member has partitions, all partitions are assigned, and all instances run. */
    private void balanced(Instance... instances) throws Exception {
        AtomicReference<String> last = new AtomicReference<>();
        try {
            until("the tasks are shared", () -> {
                alive(instances);
                var group = Clients.get(Clients.admin.describeConsumerGroups(List.of(application)).all()).get(application);
                List<Integer> shares = group.members().stream()
                    .map(member -> member.assignment().topicPartitions().size()).collect(Collectors.toList());
                last.set(group.state() + ", with partitions " + shares);
                return group.state() == ConsumerGroupState.STABLE && shares.size() == instances.length && !shares.contains(0)
                    && shares.stream().mapToInt(share -> share).sum() == 3 * PARTITIONS
                    && Arrays.stream(instances).allMatch(instance -> instance.said("state RUNNING"));
            });
        } catch (AssertionError late) {
            throw new AssertionError(late.getMessage() + "; the group is " + last, late);
        }
    }

    /** Waits until all lines are counted and their offsets are committed. */
    void settled(Instance... instances) throws Exception {
        until("all of the input is committed", () -> {
            alive(instances);
            var committed = Clients.get(Clients.admin.listConsumerGroupOffsets(application).partitionsToOffsetAndMetadata());
            // The topics are in the order of processing. When one is committed, its results are in the next one.
            for (String topic : List.of("kinds", "lines", "words-repartition")) {
                for (var end : ends(topic(topic)).entrySet()) {
                    var offset = committed.get(end.getKey());
                    if (end.getValue() > 0 && (offset == null || offset.offset() < end.getValue())) {
                        return false;
                    }
                }
            }
            return true;
        });
    }

    /** The offset behind the last record of each partition. Markers and aborted records may follow it. */
    private Map<TopicPartition, Long> ends(String topic) throws Exception {
        if (!isExactlyOnce() || !topic.endsWith("-repartition")) {
            return offsets(topic, OffsetSpec.latest());
        }
        return read(topic).stream()
            .collect(Collectors.toMap(record -> new TopicPartition(topic, record.partition()), record -> record.offset() + 1, Math::max));
    }

    static void alive(Instance... instances) {
        Clients.expect(true, Arrays.stream(instances).allMatch(Instance::runs));
    }

    private static Map<TopicPartition, Long> offsets(String topic, OffsetSpec spec) throws Exception {
        Map<TopicPartition, OffsetSpec> asked = new HashMap<>();
        for (int partition = 0; partition < PARTITIONS; partition++) {
            asked.put(new TopicPartition(topic, partition), spec);
        }
        try {
            return Clients.get(Clients.admin.listOffsets(asked).all()).entrySet().stream()
                .collect(Collectors.toMap(Map.Entry::getKey, entry -> entry.getValue().offset()));
        } catch (ExecutionException error) {
            throw new AssertionError(topic + ": " + error.getCause(), error);
        }
    }

    void exact() throws Exception {
        Clients.expect(expected(), results());
    }

    private Map<String, String> expected() {
        Map<String, String> expected = new TreeMap<>();
        counts.forEach((key, count) -> {
            expected.put(key, "" + count);
            if (!key.contains("@")) {
                expected.put(key + "=", "a " + key + " " + count);
            }
        });
        return expected;
    }

    /** The latest result of each key. */
    private Map<String, String> results() throws Exception {
        Map<String, String> results = new TreeMap<>();
        read(topic("results")).forEach(record -> results.put(record.key(), record.value()));
        return results;
    }

    /** The committed records below the high watermarks. Waits for the end of open transactions. */
    private static List<ConsumerRecord<String, String>> read(String topic) throws Exception {
        Map<TopicPartition, Long> ends = offsets(topic, OffsetSpec.latest());
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        try (var consumer = Clients.consumer(null, Map.of("isolation.level", "read_committed"))) {
            consumer.assign(ends.keySet());
            until(topic + " is read", () -> {
                consumer.poll(java.time.Duration.ofMillis(200)).forEach(records::add);
                return ends.entrySet().stream().allMatch(end -> consumer.position(end.getKey()) >= end.getValue());
            });
        }
        return records;
    }

    private static long number(String result) {
        return Long.parseLong(result.substring(result.lastIndexOf(' ') + 1));
    }

    private static String sorted(String list) {
        return Arrays.stream(list.split(",")).sorted().collect(Collectors.joining(","));
    }
}
