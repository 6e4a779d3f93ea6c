import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.Semaphore;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs {@link SalesJob}, kills it with -9 inside a transaction, starts it again, and checks the totals. */
public final class Demo {
    static final String BOOTSTRAP = System.getenv().getOrDefault("KLAMM_BOOTSTRAP", "127.0.0.1:9092");
    static final Map<String, Object> CLUSTER = Map.of("bootstrap.servers", BOOTSTRAP);
    static final String ID = "sales-" + UUID.randomUUID().toString().substring(0, 8);
    static final List<String> COUNTRIES = List.of("Austria", "Brazil", "Canada");
    static final int PARTITIONS = 3;
    static final int CUSTOMERS = 30;

    static final Map<String, SalesJob.Total> expected = new TreeMap<>();
    static Process job;

    /** The argument is a directory for the job's state. */
    public static void main(String[] args) throws Exception {
        try (var admin = Admin.create(CLUSTER);
             var producer = new KafkaProducer<>(CLUSTER, new StringSerializer(), new StringSerializer())) {
            admin.createTopics(Stream.of("-customers", "-orders", "-totals")
                .map(name -> new NewTopic(ID + name, Optional.of(PARTITIONS), Optional.empty())).toList()).all().get();
            try {
                demonstrate(producer, args[0]);
            } finally {
                if (job != null) job.destroyForcibly().waitFor();
                var topics = admin.listTopics().names().get().stream().filter(name -> name.startsWith(ID));
                admin.deleteTopics(topics.toList()).all().get();
            }
        }
    }

    static void demonstrate(KafkaProducer<String, String> producer, String stateDir) throws Exception {
        for (int customer = 0; customer < CUSTOMERS; customer++) {
            producer.send(new ProducerRecord<>(ID + "-customers", "customer-" + customer, countryOf(customer)));
        }
        System.out.println("The job processes and commits 900 orders.");
        sendOrders(producer, 0, 900);
        job = startJob(stateDir, 500);
        check("totals", readUntil("read_committed", COUNTRIES, 300).latest, expected);

        System.out.println("2,100 more orders arrive. The job writes Austria's 500th total, and is killed before the commit.");
        sendOrders(producer, 900, 3000);
        readUntil("read_uncommitted", List.of("Austria"), 500);
        check("exit code of the killed process", job.destroyForcibly().waitFor(), 128 + 9);

        System.out.println("The job starts again, aborts the open transaction, and restores its state.");
        System.out.println("Streams logs TaskCorruptedException as it discards the local state. That is expected.");
        job = startJob(stateDir, -1);
        var committed = readUntil("read_committed", COUNTRIES, 1000);
        check("totals", committed.latest, expected);
        check("committed records, one for each order", committed.records, 3000);
    }

    static String countryOf(int customer) {
        return COUNTRIES.get(customer % COUNTRIES.size());
    }

    static void sendOrders(KafkaProducer<String, String> producer, int from, int to) {
        for (int order = from; order < to; order++) {
            int customer = order % CUSTOMERS;
            long cents = 100 + order;
            producer.send(new ProducerRecord<>(ID + "-orders", "customer-" + customer, Long.toString(cents)));
            String country = countryOf(customer);
            expected.put(country, expected.getOrDefault(country, SalesJob.Total.ZERO).add(cents));
        }
        producer.flush();
    }

    record Output(Map<String, SalesJob.Total> latest, int records) {}

    /** Reads the totals from the beginning, until each of the countries has this many orders. */
    static Output readUntil(String isolation, List<String> countries, long orders) {
        Map<String, Object> config = Map.of("bootstrap.servers", BOOTSTRAP,
            "isolation.level", isolation, "auto.offset.reset", "earliest", "fetch.max.wait.ms", 100);
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), SalesJob.Total.SERDE.deserializer())) {
            consumer.assign(IntStream.range(0, PARTITIONS).mapToObj(p -> new TopicPartition(ID + "-totals", p)).toList());
            var latest = new TreeMap<String, SalesJob.Total>();
            int records = 0;
            while (countries.stream().anyMatch(c -> latest.getOrDefault(c, SalesJob.Total.ZERO).orders() < orders)) {
                if (!job.isAlive()) throw new IllegalStateException("the job ended with exit code " + job.exitValue());
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    latest.put(record.key(), record.value());
                    records++;
                }
            }
            return new Output(latest, records);
        }
    }

    static Process startJob(String stateDir, long freezeAt) throws Exception {
        return new ProcessBuilder("java", "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"),
            JobProcess.class.getName(), ID, stateDir, Long.toString(freezeAt)).inheritIO().start();
    }

    /** The job in its own process. It freezes at a given total, so that the kill always hits an open transaction. */
    public static final class JobProcess {
        public static void main(String[] args) {
            long freezeAt = Long.parseLong(args[2]);
            SalesJob.create(BOOTSTRAP, args[0], args[1], (country, total) -> {
                if (country.equals("Austria") && total.orders() == freezeAt) new Semaphore(0).acquireUninterruptibly();
            }).start();
        }
    }

    static void check(String subject, Object actual, Object wanted) {
        if (!actual.equals(wanted)) throw new AssertionError(subject + ": " + actual + ", expected " + wanted);
        System.out.println("  ok " + subject + ": " + actual);
    }
}
