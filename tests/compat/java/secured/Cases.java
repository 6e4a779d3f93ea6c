import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The cases of security/cases.py with the Java client. */
public final class Cases {
    static final String MODULES = "org.apache.kafka.common.security.";

    record Case(String client, String topic, String kind, String servers, String mechanism, String user, String password) { }

    public static void main(String[] args) throws IOException {
        for (Case one : all()) {
            if (one.client().equals("java")) {
                new Thread(() -> System.out.println(one.topic() + "\t" + outcome(one))).start();
            }
        }
    }

    static List<Case> all() throws IOException {
        return Files.readAllLines(Path.of("cases.tsv")).stream().map(line -> line.split("\t"))
            .map(row -> new Case(row[0], row[1], row[2], row[3], row[4], row[5], row[6])).toList();
    }

    private static String outcome(Case one) {
        Map<String, Object> settings = settings(one.servers(), one.mechanism(), one.user(), one.password());
        try (var producer = producer(settings)) {
            int count = 0;
            do {
                producer.send(new ProducerRecord<>(one.topic(), value(count++))).get();
                Thread.sleep(50);
            } while (one.kind().equals("stay") && !Files.exists(Path.of(one.topic() + ".stop")));
            if (!one.kind().equals("write")) {
                read(settings, one.topic(), count);
            }
            return "done";
        } catch (Exception | AssertionError error) {
            Throwable cause = error;
            while (cause.getCause() != null) {
                cause = cause.getCause();
            }
            return cause.toString();
        }
    }

    static Map<String, Object> settings(String servers, String mechanism, String user, String password) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", servers, "security.protocol", "SASL_SSL",
            "sasl.mechanism", mechanism, "ssl.truststore.location", "trust.p12", "ssl.truststore.password", "trust-s3cr3t",
            "enable.idempotence", true, "auto.offset.reset", "earliest", "isolation.level", "read_committed"));
        String credentials = " required username=\"" + user + "\" password=\"" + password + "\";";
        settings.putAll(switch (mechanism) {
            case "MTLS" -> Map.of("security.protocol", "SSL", "ssl.keystore.location", user + ".p12", "ssl.keystore.password", "store-s3cr3t");
            case "PLAIN" -> Map.of("sasl.jaas.config", MODULES + "plain.PlainLoginModule" + credentials);
            case "OAUTHBEARER" -> Map.of("sasl.jaas.config", MODULES + "oauthbearer.OAuthBearerLoginModule required;",
                "sasl.login.callback.handler.class", MODULES + "oauthbearer.OAuthBearerLoginCallbackHandler",
                "sasl.oauthbearer.token.endpoint.url", "file:" + Path.of(user + ".jwt").toAbsolutePath());
            default -> Map.of("sasl.jaas.config", MODULES + "scram.ScramLoginModule" + credentials);
        });
        return settings;
    }

    static KafkaProducer<String, String> producer(Map<String, Object> settings) {
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    static String value(int number) {
        return String.valueOf(number).repeat(20_000);
    }

    /** Reads the topic in a group, and expects the first `count` values. */
    static void read(Map<String, Object> settings, String topic, int count) {
        settings.put("group.id", topic);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            List<ConsumerRecord<String, String>> records = Clients.poll(consumer, count);
            Clients.expect(count, records.size());
            for (int number = 0; number < count; number++) {
                Clients.expect(true, value(number).equals(records.get(number).value()));
            }
        }
    }
}
