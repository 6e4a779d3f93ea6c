import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Klamm's producer ids begin at a random number, and Kafka's at 0. This moves Klamm's to the range that Normalizer takes for allocated ids. */
final class ProducerIds {
    private static final long KLAMM_FIRST = 1L << 48;
    private static final long KLAMM_END = 1L << 53;
    private static final long HALF_OF_RANGE = 500_000;

    private ProducerIds() { }

    /** Returns a copy of `value`, which is the content of `field`. */
    static Object lowered(String field, Object value) {
        if (value instanceof Map) {
            Map<String, Object> fields = new LinkedHashMap<>();
            Tree.map(value).forEach((name, item) -> fields.put(name, lowered(name, item)));
            return fields;
        }
        if (value instanceof List<?> items) {
            return items.stream().map(item -> lowered(field, item)).toList();
        }
        if (field.equals("producer_id") && value instanceof Long id && id >= KLAMM_FIRST && id < KLAMM_END) {
            return HALF_OF_RANGE + id % HALF_OF_RANGE;
        }
        return value;
    }
}
