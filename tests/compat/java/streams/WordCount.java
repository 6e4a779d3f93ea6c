import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import java.util.stream.Collectors;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.state.HostInfo;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.streams.state.WindowStore;

/**
 * `WordCount SERVERS APPLICATION FOLDER GUARANTEE PROTOCOL`: one instance of the application, which closes on SIGTERM. It prints its states,
 * and the number of records from which each partition of a store is restored. Each line of its input is a word to look up in its stores.
 * All results go to one topic:
 * <pre>
 * WORD         the number of occurrences
 * WORD@START   the number in the hour that begins at START
 * WORD=        the kind of the word and the number, joined from two tables
 * </pre>
 */
public final class WordCount {
    static final Duration HOUR = Duration.ofHours(1);
    static final Duration RETENTION = HOUR.multipliedBy(12);

    public static void main(String[] arguments) {
        Properties settings = new Properties();
        settings.putAll(Map.of(
            "bootstrap.servers", arguments[0],
            "application.id", arguments[1],
            "state.dir", arguments[2],
            "processing.guarantee", arguments[3],
            // -1 is the default of the brokers.
            "replication.factor", "-1",
            "commit.interval.ms", "100",
            "repartition.purge.interval.ms", "100",
            // Nothing connects to this address. It names the instance in the answers to queries.
            "application.server", Path.of(arguments[2]).getFileName() + ":1",
            "group.protocol", arguments[4]));
        if (arguments[4].equals("classic")) {
            // The shortest time that brokers allow. Streams doesn't leave the group when it closes, so the group also waits for it then.
            settings.putAll(Map.of("session.timeout.ms", "6000", "heartbeat.interval.ms", "1000"));
        }
        settings.put("auto.offset.reset", "earliest");
        KafkaStreams streams = new KafkaStreams(topology(arguments[1]), settings);
        streams.setStateListener((state, before) -> System.out.println("state " + state));
        streams.setGlobalStateRestoreListener(new Restored());
        Runtime.getRuntime().addShutdownHook(new Thread(() ->
            System.out.println("closed " + streams.close(Duration.ofSeconds(30)))));
        streams.start();
        new Scanner(System.in).forEachRemaining(word -> System.out.println("query " + word + " " + lookUp(streams, word)));
    }

    /** The instance that counts the word, those with standbys, and the count in this instance's copy of the store. */
    private static String lookUp(KafkaStreams streams, String word) {
        try {
            var hosts = streams.queryMetadataForKey("counts", word, Serdes.String().serializer());
            var store = StoreQueryParameters.fromNameAndType("counts", QueryableStoreTypes.<String, Long>keyValueStore());
            return hosts.activeHost().host() + " " + hosts.standbyHosts().stream().map(HostInfo::host).collect(Collectors.toList())
                + " " + streams.store(store.enableStaleStores()).get(word);
        } catch (RuntimeException rebalancing) {
            return rebalancing.toString();
        }
    }

    private static Topology topology(String application) {
        var text = Serdes.String();
        StreamsBuilder builder = new StreamsBuilder();
        KGroupedStream<String, String> words = builder.stream(application + "-lines", Consumed.with(text, text))
            .flatMapValues(line -> Arrays.asList(line.split(" ")))
            .groupBy((key, word) -> word, Grouped.with("words", text, text));
        KTable<String, Long> counts = words
            .count(Materialized.<String, Long, KeyValueStore<Bytes, byte[]>>as("counts"));
        KStream<String, String> hours = words
            .windowedBy(Hours.of(HOUR))
            .count(Materialized.<String, Long, WindowStore<Bytes, byte[]>>as("hours").withRetention(RETENTION))
            .toStream((window, count) -> window.key() + "@" + window.window().start())
            .mapValues(count -> "" + count);
        KTable<String, String> kindsOf = builder.table(application + "-kinds", Consumed.with(text, text),
            Materialized.<String, String, KeyValueStore<Bytes, byte[]>>as("kinds"));
        KStream<String, String> kinds = counts
            .join(kindsOf, (count, kind) -> kind + " " + count)
            .toStream((word, value) -> word + "=");
        counts.toStream().mapValues(count -> "" + count).merge(hours).merge(kinds)
            .to(application + "-results", Produced.with(text, text));
        return builder.build();
    }

    private static final class Restored implements StateRestoreListener {
        @Override
        public void onRestoreStart(TopicPartition partition, String store, long start, long end) { }

        /** Counts by batch, because a task that moves to another instance during its restoration never gets the end event. */
        @Override
        public void onBatchRestored(TopicPartition partition, String store, long end, long count) {
            System.out.println("restored " + store + " " + partition.partition() + " " + count);
        }

        @Override
        public void onRestoreEnd(TopicPartition partition, String store, long count) { }
    }
}
