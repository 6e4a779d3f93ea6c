import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.types.BoundField;
import org.apache.kafka.common.protocol.types.Field;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.Struct;
import org.apache.kafka.common.protocol.types.TaggedFields;
import org.apache.kafka.common.protocol.types.Type;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;

/**
 * Encodes and decodes trees by the schemas of Kafka's own classes, in a given version. A field that the version lacks is omitted. A
 * field that the tree lacks is null, zero or empty. Kafka's message classes would refuse both.
 */
final class Codec {
    private Codec() { }

    /** @param known receives the field names of `tree` that the schema has. A name that no version has is a typing error. */
    static Struct struct(Schema schema, Object tree, Set<String> known) {
        Struct struct = new Struct(schema);
        Map<String, Object> fields = tree == null ? new HashMap<>() : Tree.map(tree);
        for (BoundField field : schema.fields()) {
            if (field.def.type instanceof TaggedFields) {
                struct.set(field, tagged((TaggedFields) field.def.type, fields, known));
            } else {
                if (fields.containsKey(field.def.name)) {
                    known.add(field.def.name);
                }
                struct.set(field, wire(field.def.type, fields.get(field.def.name), known));
            }
        }
        return struct;
    }

    private static NavigableMap<Integer, Object> tagged(TaggedFields type, Map<String, Object> fields, Set<String> known) {
        NavigableMap<Integer, Object> values = new TreeMap<>();
        type.fields().forEach((tag, field) -> {
            if (fields.containsKey(field.name)) {
                known.add(field.name);
                values.put(tag, wire(field.type, fields.get(field.name), known));
            }
        });
        return values;
    }

    private static Object wire(Type type, Object value, Set<String> known) {
        if (type instanceof Schema) {
            return value == null && type.isNullable() ? null : struct((Schema) type, value, known);
        }
        if (type.isArray()) {
            if (value == null) {
                return type.isNullable() ? null : new Object[0];
            }
            return ((List<?>) value).stream().map(item -> wire(type.arrayElementType().get(), item, known)).toArray();
        }
        String name = type.toString();
        if (name.endsWith("RECORDS")) {
            return value == null ? null : Batches.of(Tree.map(value));
        }
        if (value == null && type.isNullable()) {
            return null;
        }
        long number = value instanceof Long ? (Long) value : 0;
        switch (name) {
            case "BOOLEAN":
                return Boolean.TRUE.equals(value);
            case "INT8":
                return (byte) number;
            case "INT16":
                return (short) number;
            case "UINT16":
            case "INT32":
                return (int) number;
            case "UNSIGNED_INT32":
            case "INT64":
                return number;
            case "FLOAT64":
                return value == null ? 0.0 : ((Number) value).doubleValue();
            case "UUID":
                return value == null ? Uuid.ZERO_UUID : Uuid.fromString(value.toString());
            default:
                String text = value == null ? "" : value.toString();
                return name.endsWith("STRING") ? text : bytes(text);
        }
    }

    /**
     * `subscription(a;b)` stands for the metadata of a classic consumer, `salted(MECHANISM;PASSWORD)` for a salted password, and
     * `base64(TEXT)` for the decoded text. Any other text stands for its own bytes, with `\0` and `\1` for these two bytes.
     */
    static ByteBuffer bytes(String text) {
        if (text.startsWith("salted(")) {
            String[] parts = text.substring(7, text.length() - 1).split(";");
            return ByteBuffer.wrap(Login.salted(parts[0], parts[1]));
        }
        if (text.startsWith("base64(")) {
            return ByteBuffer.wrap(Base64.getDecoder().decode(text.substring(7, text.length() - 1)));
        }
        if (text.startsWith("subscription(")) {
            List<String> topics = List.of(text.substring(13, text.length() - 1).split(";"));
            return org.apache.kafka.clients.consumer.internals.ConsumerProtocol.serializeSubscription(
                new org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Subscription(topics));
        }
        return ByteBuffer.wrap(text.replace("\\0", "\0").replace("\\1", "\1").getBytes(StandardCharsets.UTF_8));
    }

    static Object tree(Object value) {
        if (value instanceof Struct) {
            Struct struct = (Struct) value;
            Map<String, Object> fields = new LinkedHashMap<>();
            for (BoundField field : struct.schema().fields()) {
                if (field.def.type instanceof TaggedFields) {
                    Map<Integer, Field> names = ((TaggedFields) field.def.type).fields();
                    Tree.map(fields);
                    ((Map<?, ?>) struct.get(field)).forEach((tag, item) ->
                        fields.put(names.containsKey(tag) ? names.get(tag).name : "tag" + tag, tree(item)));
                } else if (field.def.name.equals("hmac")) {
                    fields.put("hmac", tree(Base64.getEncoder().encode((ByteBuffer) struct.get(field))));
                } else {
                    fields.put(field.def.name, tree(struct.get(field)));
                }
            }
            return fields;
        }
        if (value instanceof Object[]) {
            List<Object> items = new ArrayList<>();
            for (Object item : (Object[]) value) {
                items.add(tree(item));
            }
            return items;
        }
        if (value instanceof MemoryRecords) {
            return batches((MemoryRecords) value);
        }
        if (value instanceof ByteBuffer) {
            return StandardCharsets.ISO_8859_1.decode(((ByteBuffer) value).duplicate()).toString();
        }
        if (value instanceof RawTaggedField) {
            return "raw";
        }
        if (value instanceof Number && !(value instanceof Double)) {
            return ((Number) value).longValue();
        }
        return value instanceof Uuid ? "uuid:" + value : value;
    }

    private static Object batches(MemoryRecords records) {
        List<Object> batches = new ArrayList<>();
        for (RecordBatch batch : records.batches()) {
            Map<String, Object> shown = new LinkedHashMap<>();
            shown.put("base_offset", batch.baseOffset());
            shown.put("last_offset", batch.lastOffset());
            shown.put("magic", (long) batch.magic());
            shown.put("codec", batch.compressionType().toString());
            shown.put("timestamp_type", batch.timestampType().toString());
            shown.put("max_timestamp", batch.maxTimestamp());
            shown.put("leader_epoch", (long) batch.partitionLeaderEpoch());
            // Scenarios choose the ids of idempotent producers. Those of transactional producers come from the cluster.
            shown.put(batch.isTransactional() ? "producer_id" : "chosen_producer_id", batch.producerId());
            shown.put("producer_epoch", (long) batch.producerEpoch());
            shown.put("base_sequence", (long) batch.baseSequence());
            TransactionBytes.of(batch).ifPresent(bytes -> shown.put("bytes", bytes));
            shown.put("records", Batches.read(batch));
            batches.add(shown);
        }
        return batches;
    }

    /** The field names of all versions of these schemas. */
    static Set<String> names(Schema[] versions) {
        Set<String> names = new TreeSet<>();
        for (Schema schema : versions) {
            if (schema != null) {
                collect(schema, names);
            }
        }
        return names;
    }

    private static void collect(Type type, Set<String> names) {
        if (type instanceof Schema) {
            for (BoundField field : ((Schema) type).fields()) {
                names.add(field.def.name);
                collect(field.def.type, names);
            }
        } else if (type instanceof TaggedFields) {
            ((TaggedFields) type).fields().values().forEach(field -> {
                names.add(field.name);
                collect(field.type, names);
            });
        } else if (type.isArray()) {
            collect(type.arrayElementType().get(), names);
        }
    }
}
