// Counts BOOTSTRAP APPLICATION..: runs a Kafka Streams application in a streams group for each name, until it is stopped. Each counts
// the values of the topic that has its name, so it has a repartition topic and a changelog.
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

public final class Counts {
    public static void main(String[] arguments) {
        for (String name : List.of(arguments).subList(1, arguments.length)) {
            StreamsBuilder builder = new StreamsBuilder();
            builder.<String, String>stream(name).groupBy((key, value) -> value).count(Materialized.as(Stores.inMemoryKeyValueStore("counts")));
            var streams = new KafkaStreams(builder.build(), new StreamsConfig(Map.of("bootstrap.servers", arguments[0], "application.id", name,
                "group.protocol", "streams", "commit.interval.ms", 200, "state.dir", System.getenv("WORK") + "/counts",
                "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class)));
            Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
            streams.start();
        }
    }
}
