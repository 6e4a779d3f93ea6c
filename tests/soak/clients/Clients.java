import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Creates the clients and their threads, and reports what they find. */
final class Clients {
    /** One lost batch makes every later record of its partition wrong. */
    private static final int VIOLATIONS_MAX = 20;

    volatile boolean isFinishing;
    private final Properties login = new Properties();
    private final AtomicInteger violations = new AtomicInteger();

    interface Work {
        void run() throws Exception;
    }

    Clients(Path settings) throws IOException {
        try (var file = Files.newBufferedReader(settings)) {
            login.load(file);
        }
    }

    private Properties settings(String clientId, Map<String, Object> own) {
        var all = new Properties();
        all.putAll(login);
        all.put("client.id", clientId);
        all.putAll(own);
        return all;
    }

    /** It never gives a record up, so an error in a callback is the cluster's fault. */
    KafkaProducer<byte[], byte[]> producer(String clientId, Map<String, Object> own) {
        var all = settings(clientId, own);
        all.put("delivery.timeout.ms", 600_000);
        all.put("max.block.ms", 600_000);
        return new KafkaProducer<>(all, new ByteArraySerializer(), new ByteArraySerializer());
    }

    KafkaConsumer<byte[], byte[]> consumer(String clientId, Map<String, Object> own) {
        var all = settings(clientId, own);
        all.put("enable.auto.commit", false);
        all.put("fetch.max.bytes", 8 << 20);
        return new KafkaConsumer<>(all, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    KafkaShareConsumer<byte[], byte[]> shareConsumer(String group) {
        var all = settings(group, Map.of("group.id", group, "share.acknowledgement.mode", "explicit"));
        return new KafkaShareConsumer<>(all, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    Admin admin() {
        return Admin.create(settings("soak-admin", Map.of()));
    }

    List<TopicPartition> partitionsOf(String topic) {
        try (var consumer = consumer(topic, Map.of())) {
            return IntStream.range(0, consumer.partitionsFor(topic).size()).mapToObj(index -> new TopicPartition(topic, index)).toList();
        }
    }

    /** The high watermarks, also beyond open transactions. */
    Map<TopicPartition, Long> endsOf(Collection<TopicPartition> partitions) throws Exception {
        try (var admin = admin()) {
            var latest = partitions.stream().collect(Collectors.toMap(partition -> partition, partition -> OffsetSpec.latest()));
            var ends = new HashMap<TopicPartition, Long>();
            patiently(() -> admin.listOffsets(latest).all().get()).forEach((partition, end) -> ends.put(partition, end.offset()));
            return ends;
        }
    }

    /** Repeats a call while the client says that it may be repeated. The soak judges the time that this takes. */
    static <T> T patiently(Callable<T> call) throws Exception {
        while (true) {
            try {
                return call.call();
            } catch (RetriableException | ExecutionException error) {
                if (!(error instanceof RetriableException || error.getCause() instanceof RetriableException)) {
                    throw error;
                }
                Thread.sleep(100);
            }
        }
    }

    Future<?> start(String name, Work work) {
        var task = new FutureTask<>(() -> {
            try {
                work.run();
            } catch (Exception | Error error) {
                error.printStackTrace();
                violation(name + " has ended with " + error + (error.getCause() == null ? "" : ", caused by " + error.getCause()));
            }
        }, null);
        new Thread(task, name).start();
        return task;
    }

    void violation(String text) {
        if (violations.incrementAndGet() <= VIOLATIONS_MAX) {
            System.out.println("violation " + text.replace('\n', ' '));
        }
    }

    static double now() {
        return System.nanoTime() / 1e9;
    }
}
