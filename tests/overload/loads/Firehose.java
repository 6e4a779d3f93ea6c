import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Writes records of 1 KiB without keys, with the default settings. The arguments are BOOTSTRAP TOPIC SECONDS. It prints the acknowledged bytes a second. */
public class Firehose {
    public static void main(String[] arguments) throws Exception {
        byte[] value = new byte[1024];
        new Random(1).nextBytes(value);
        var acknowledged = new AtomicLong();
        var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", arguments[0]), new ByteArraySerializer(), new ByteArraySerializer());
        long seconds = Long.parseLong(arguments[2]);
        long before = 0;
        // The first round warms the JVM up.
        for (int round = 0; round < 2; round++) {
            before = acknowledged.get();
            for (long end = System.nanoTime() + seconds * 1_000_000_000; System.nanoTime() < end; ) {
                producer.send(new ProducerRecord<>(arguments[1], value), (place, error) -> acknowledged.addAndGet(error == null ? value.length : 0));
            }
        }
        System.out.println((acknowledged.get() - before) / seconds);
        producer.close();
    }
}
