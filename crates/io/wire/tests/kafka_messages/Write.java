import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.TreeMap;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.types.BoundField;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.Struct;
import org.apache.kafka.common.protocol.types.TaggedFields;
import org.apache.kafka.common.protocol.types.Type;
import org.apache.kafka.common.record.internal.MemoryRecords;

/**
 * Writes messages.txt with the schemas of Kafka's own classes: `java -cp 'KAFKA/libs/*' Write.java >messages.txt`. Each line is
 * `NAME VERSION HEX`. Each message is there twice: with a value in every field, and with null wherever that is allowed.
 */
public final class Write {
    public static void main(String[] args) {
        for (int key : new int[] {76, 77, 78, 79, 88, 89, 90, 91, 92, 93}) {
            ApiKeys api = ApiKeys.forId(key);
            for (short version : api.allVersions()) {
                write(api.name + "Request " + version, api.messageType.requestSchemas()[version]);
                write(api.name + "Response " + version, api.messageType.responseSchemas()[version]);
            }
        }
    }

    private static void write(String name, Schema schema) {
        for (boolean nulls : new boolean[] {false, true}) {
            Struct struct = (Struct) value("", schema, nulls);
            ByteBuffer bytes = ByteBuffer.allocate(struct.sizeOf());
            struct.writeTo(bytes);
            System.out.println(name + " " + HexFormat.of().formatHex(bytes.array()));
        }
    }

    /** A string is its field's name, and a number comes from that name. So the reader can tell if it has mixed up two fields. */
    private static Object value(String name, Type type, boolean nulls) {
        if (type instanceof TaggedFields) {
            return new TreeMap<>();
        }
        if (nulls && type.isNullable()) {
            return null;
        }
        if (type instanceof Schema schema) {
            Struct struct = new Struct(schema);
            for (BoundField field : schema.fields()) {
                struct.set(field, value(field.def.name, field.def.type, nulls));
            }
            return struct;
        }
        if (type.isArray()) {
            return new Object[] {value(name, type.arrayElementType().get(), nulls)};
        }
        int number = 1 + name.chars().reduce(0, (sum, letter) -> (sum * 31 + letter) % 127);
        return switch (type.toString()) {
            case "BOOLEAN" -> true;
            case "INT8" -> (Object) (byte) number;
            case "INT16" -> (Object) (short) number;
            case "INT32", "UINT16" -> (Object) number;
            case "INT64" -> (Object) (long) number;
            case "UUID" -> new Uuid(1, number);
            case "COMPACT_RECORDS" -> MemoryRecords.readableRecords(ByteBuffer.wrap(new byte[] {1, 2, 3}));
            default -> name;
        };
    }
}
