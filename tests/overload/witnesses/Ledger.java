import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The ledger of the Java client, with its default settings. ledger.py describes the arguments and the output. */
public class Ledger {
    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "client.id", arguments[1]);
        int partitions = Integer.parseInt(arguments[2]);
        write(settings, arguments[1], partitions, Long.parseLong(arguments[3]));
        read(settings, IntStream.range(0, partitions).mapToObj(index -> new TopicPartition(arguments[1], index)).toList());
    }

    static void write(Map<String, Object> settings, String topic, int partitions, long pauseMs) throws Exception {
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int next = 0; System.in.available() == 0; next++) {
                String number = Integer.toString(next);
                System.out.println("sent " + number + " " + now());
                producer.send(new ProducerRecord<>(topic, next % partitions, number, ""), (place, error) -> System.out.println(
                    error == null
                        ? "acknowledged " + number + " " + place.partition() + " " + place.offset() + " " + now()
                        : "failed " + number + " " + error));
                Thread.sleep(pauseMs);
            }
        }
    }

    static void read(Map<String, Object> settings, List<TopicPartition> partitions) {
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            var ends = consumer.endOffsets(partitions);
            while (partitions.stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    System.out.println("read " + record.key() + " " + record.partition() + " " + record.offset());
                }
            }
        }
    }

    /** On Linux, this is the clock of Python's time.monotonic. */
    static double now() {
        return System.nanoTime() / 1e9;
    }
}
