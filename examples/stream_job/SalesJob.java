import java.nio.ByteBuffer;
import java.util.Properties;
import java.util.function.BiConsumer;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/**
 * Joins each order with its customer's country, then counts and sums the orders of each country.
 *
 * <p>With exactly_once_v2, one transaction holds the input offsets, the changes of the state and the output.
 * The job needs no code for a crash.
 */
final class SalesJob {
    record Total(long orders, long cents) {
        static final Total ZERO = new Total(0, 0);
        static final Serde<Total> SERDE = Serdes.serdeFrom(
            (topic, total) -> ByteBuffer.allocate(16).putLong(total.orders).putLong(total.cents).array(),
            (topic, bytes) -> new Total(ByteBuffer.wrap(bytes).getLong(0), ByteBuffer.wrap(bytes).getLong(8)));

        Total add(long orderCents) {
            return new Total(orders + 1, cents + orderCents);
        }
    }

    /** The topics' names start with {@code id}. {@code onOutput} gets each total after it is sent, before its commit. */
    static KafkaStreams create(String bootstrap, String id, String stateDir, BiConsumer<String, Total> onOutput) {
        var text = Serdes.String();
        var builder = new StreamsBuilder();
        // A global table is loaded before the first order is processed, so the join finds every known customer.
        var countries = builder.globalTable(id + "-customers", Consumed.with(text, text));
        var totals = builder.stream(id + "-orders", Consumed.with(text, text))
            .mapValues(cents -> Long.parseLong(cents))
            .join(countries, (customer, cents) -> customer, (cents, country) -> KeyValue.pair(country, cents))
            .map((customer, sale) -> sale)
            .groupByKey(Grouped.with(text, Serdes.Long()))
            .aggregate(() -> Total.ZERO, (country, cents, sum) -> sum.add(cents), Materialized.with(text, Total.SERDE))
            .toStream();
        totals.to(id + "-totals", Produced.with(text, Total.SERDE));
        totals.foreach(onOutput::accept);

        var config = new Properties();
        config.put("bootstrap.servers", bootstrap);
        config.put("application.id", id);
        config.put("state.dir", stateDir);
        config.put("processing.guarantee", "exactly_once_v2");
        // A restarted job gets its partitions without a session timeout. Each instance needs its own id.
        config.put("main.consumer.group.instance.id", "instance-1");
        // Without the cache, each order produces one total.
        config.put("statestore.cache.max.bytes", 0);
        return new KafkaStreams(builder.build(), config);
    }
}
