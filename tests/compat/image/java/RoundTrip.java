import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts IMAGE with each class of Testcontainers' module, writes a record and reads it in a group. */
public class RoundTrip {
    @SuppressWarnings("deprecation")
    public static void main(String[] arguments) throws Exception {
        var image = DockerImageName.parse(System.getenv("IMAGE"));
        try (var kafka = new KafkaContainer(image.asCompatibleSubstituteFor("apache/kafka"))) {
            kafka.start();
            roundTrip(kafka.getBootstrapServers());
        }
        var confluent = image.asCompatibleSubstituteFor("confluentinc/cp-kafka");
        try (var kafka = new ConfluentKafkaContainer(confluent)) {
            kafka.start();
            roundTrip(kafka.getBootstrapServers());
        }
        try (var kafka = new org.testcontainers.containers.KafkaContainer(confluent)) {
            kafka.start();
            roundTrip(kafka.getBootstrapServers());
        }
    }

    static void roundTrip(String address) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", address, "group.id", "readers", "auto.offset.reset", "earliest");
        try (var admin = Admin.create(config);
                var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            admin.createTopics(List.of(new NewTopic("orders", 1, (short) 1))).all().get();
            producer.send(new ProducerRecord<>("orders", "hello")).get();
            consumer.subscribe(List.of("orders"));
            String value = consumer.poll(Duration.ofMinutes(1)).iterator().next().value();
            if (!value.equals("hello")) throw new AssertionError("read " + value);
        }
    }
}
