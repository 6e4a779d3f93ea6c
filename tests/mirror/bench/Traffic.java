import java.time.Duration;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;

/** Records at a fixed rate. A record's lag is the time from the source's acknowledgement until a consumer first gets its copy. */
final class Traffic {
    private final int rate, warmUp;
    private final long[] acknowledged, arrived;

    Traffic(int rate, int warmUpSeconds, int seconds) {
        this.rate = rate;
        warmUp = rate * warmUpSeconds;
        acknowledged = new long[warmUp + rate * seconds];
        arrived = new long[acknowledged.length];
    }

    /** Returns the sorted lags in ms. `event` follows when all records of the warm-up have arrived. */
    double[] lags(Cluster source, String topic, Cluster target, String copy, Runnable event) throws Exception {
        // The consumer's own pauses must not hide those of the copy.
        try (var producer = source.producer(); var consumer = target.consumer("retry.backoff.ms=10", "retry.backoff.max.ms=50")) {
            consumer.assign(target.partitions(copy));
            consumer.endOffsets(consumer.assignment()).forEach(consumer::seek);
            long firstKey = System.nanoTime();
            exchange(producer, topic, consumer, firstKey, 0, warmUp);
            event.run();
            exchange(producer, topic, consumer, firstKey, warmUp, arrived.length);
        }
        return IntStream.range(warmUp, arrived.length).mapToDouble(n -> Math.max(0, arrived[n] - acknowledged[n]) / 1e6).sorted().toArray();
    }

    private void exchange(KafkaProducer<String, String> producer, String topic, KafkaConsumer<String, String> consumer,
            long firstKey, int from, int to) throws Exception {
        long start = System.nanoTime();
        Thread writer = Checks.background(() -> {
            for (int next = from; next < to; next++) {
                int n = next;
                LockSupport.parkNanos(start + (n - from) * 1_000_000_000L / rate - System.nanoTime());
                producer.send(new ProducerRecord<>(topic, "" + (firstKey + n), Bench.VALUE), (at, error) -> acknowledged[n] = System.nanoTime());
            }
        });
        for (int missing = to - from; missing > 0; ) {
            Checks.require(Checks.secondsSince(start) < Checks.PATIENCE.toSeconds(), missing + " records of " + topic + " never arrived");
            for (var record : consumer.poll(Duration.ofMillis(100))) {
                long n = Long.parseLong(record.key()) - firstKey;
                // MirrorMaker repeats records after a kill.
                if (n < from || arrived[(int) n] != 0) continue;
                arrived[(int) n] = System.nanoTime();
                missing--;
            }
        }
        writer.join();
    }
}
