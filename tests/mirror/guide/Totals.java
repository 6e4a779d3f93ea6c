import java.io.IOException;
import java.time.Duration;
import java.util.Comparator;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/** A Kafka Streams job with exactly-once. It counts each customer's orders, through a repartition topic and a RocksDB store. */
final class Totals {
    private static final int CUSTOMERS = 7;
    private final Cluster cluster;
    private final KafkaStreams streams;

    /** With a new `stateFolder`, the job restores its store from the changelog. */
    Totals(Cluster cluster, String stateFolder) throws IOException {
        this.cluster = cluster;
        var text = Serdes.String();
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("orders", Consumed.with(text, text))
            .groupBy((key, order) -> "" + Integer.parseInt(order) % CUSTOMERS, Grouped.with(text, text))
            .count(Materialized.as("counts"))
            .toStream().mapValues(count -> count.toString()).to("totals", Produced.with(text, text));
        // Without a cache, each order gives one result.
        streams = new KafkaStreams(builder.build(), cluster.settings("application.id=totals", "processing.guarantee=exactly_once_v2",
            "state.dir=" + stateFolder, "statestore.cache.max.bytes=0", "commit.interval.ms=300", "repartition.purge.interval.ms=300",
            "session.timeout.ms=6000", "heartbeat.interval.ms=1000", "transaction.timeout.ms=60000"));
        streams.start();
    }

    void awaitResults(int count) throws Exception {
        try (var consumer = cluster.consumer()) {
            consumer.assign(cluster.partitions("totals"));
            AtomicInteger seen = new AtomicInteger();
            Checks.await("the job has " + count + " results", () -> {
                Checks.require(streams.state() != KafkaStreams.State.ERROR, "the job has failed: see clients.log");
                return seen.addAndGet(consumer.poll(Duration.ofMillis(100)).count()) >= count;
            });
        }
    }

    void stop() {
        Checks.require(streams.close(Checks.PATIENCE), "the job doesn't close");
    }

    /** Each customer's results count from 1 to the number of its orders, without a gap or a repetition. */
    void finishExactly(int orders) throws Exception {
        awaitResults(orders);
        stop();
        var expected = IntStream.range(0, orders).boxed().sorted(Comparator.comparingInt(order -> order % CUSTOMERS))
            .map(order -> order % CUSTOMERS + "=" + (order / CUSTOMERS + 1));
        var found = cluster.read("totals").stream().sorted(Comparator.comparing(ConsumerRecord::key))
            .map(record -> record.key() + "=" + record.value());
        Checks.same("totals", expected.toList(), found.toList());
    }
}
