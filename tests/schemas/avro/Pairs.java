import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.node.TextNode;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.EncoderFactory;
import org.apache.avro.util.RandomData;

/**
 * Pairs COUNT FILE: writes pairs of similar schemas, one JSON object a line, with the answers of Avro for Java. Pairs
 * with an invalid schema are written in addition.
 */
public class Pairs {
    static final ObjectMapper JSON = new ObjectMapper();

    final long seed;
    final SplittableRandom changes;
    final List<String> names = new ArrayList<>();

    Pairs(long seed, long variant) {
        this.seed = seed;
        changes = new SplittableRandom(seed * 2 + variant);
    }

    /** A choice depends on the seed and on its place in the schema, so the two variants agree in most of them. */
    int choose(String place, int count) {
        return (changes.nextInt(16) == 0 ? changes : new SplittableRandom(seed << 32 ^ place.hashCode())).nextInt(count);
    }

    String oneOf(String place, String... values) {
        return values[choose(place, values.length)];
    }

    static JsonNode json(String text) throws IOException {
        return JSON.readTree(text.replace('\'', '"'));
    }

    JsonNode type(String at, int depth, String space, boolean inUnion) throws IOException {
        int kind = depth == 0 && seed % 4 != 0 ? 13 : choose(at + "kind", depth > 2 ? 8 : 14);
        ObjectNode type = JSON.createObjectNode();
        if (choose(at + "property", 8) == 0) {
            type.set("x", json(oneOf(at + "x", "{'b':1,'a':[null,true]}", "1e7", "0.00025", "1.50", "'\\u001f\\u00e9/\\n'")));
        }
        if (choose(at + "doc", 8) == 0) type.put("doc", "a \"doc\"");
        if (kind == 4) {
            type.setAll((ObjectNode) json(oneOf(at + "logical", "{'logicalType':'date','type':'int'}",
                "{'type':'long','logicalType':'timestamp-millis'}", "{'type':'long','logicalType':'timestamp-micros'}",
                "{'type':'int','logicalType':'time-millis'}", "{'type':'string','logicalType':'uuid'}",
                "{'type':'bytes','scale':2,'logicalType':'decimal','precision':99}",
                "{'type':'bytes','logicalType':'decimal','precision':120,'scale':4}", "{'type':'int','logicalType':'other'}")));
        } else if (kind == 5 && !names.isEmpty()) {
            TextNode name = new TextNode(names.get(choose(at + "reference", names.size())));
            return inUnion ? name : JSON.createArrayNode().add("null").add(name);
        } else if (kind == 6) {
            name(type.put("size", 2 + choose(at + "size", 2)).put("type", "fixed"), at, space);
        } else if (kind == 7) {
            if (choose(at + "fallback", 3) == 0) type.put("default", "A");
            type.set("symbols", json(oneOf(at + "symbols", "['A']", "['A','B']", "['B','A']", "['A','B','C']", "['C','A']")));
            name(type.put("type", "enum"), at, space);
        } else if (kind == 8 || kind == 9) {
            type.put("type", kind == 8 ? "array" : "map").set(kind == 8 ? "items" : "values", type(at + "i", depth + 1, space, false));
        } else if ((kind == 10 || kind == 11) && !inUnion) {
            ArrayNode union = JSON.createArrayNode();
            for (int i = 0; i < 3; i++) {
                if (choose(at + i + "branch", 4) != 0) union.add(type(at + i, depth + 1, space, true));
            }
            return union;
        } else if (kind >= 10) {
            String inner = name(type.put("type", choose(at + "error", 20) == 0 ? "error" : "record"), at, space);
            ArrayNode fields = type.putArray("fields");
            for (int i = 0; i < 3; i++) {
                if (choose(at + i + "field", 4) != 0) field(fields.addObject(), at + i, depth, inner);
            }
        } else {
            String name = oneOf(at + "primitive", "null", "boolean", "int", "long", "float", "double", "bytes", "string");
            return type.isEmpty() ? new TextNode(name) : type.put("type", name);
        }
        return type;
    }

    /** Names a type, and returns its namespace. */
    String name(ObjectNode type, String at, String outer) {
        String name = (choose(at + "hyphen", 200) == 0 ? "-" : oneOf(at + "name", "T", "T", "T", "U")) + at;
        String space = oneOf(at + "space", outer, outer, "a", "a.b", "");
        String full = space.isEmpty() ? name : space + "." + name;
        if (choose(at + "alias", 3) == 0) type.putArray("aliases").add(oneOf(at + "old", "T", "U", "a.T", ".T") + at);
        if (!space.isEmpty() && choose(at + "dotted", 3) == 0) type.put("name", full);
        else if (space.equals(outer)) type.put("name", name);
        else type.put("namespace", space).put("name", name);
        if (!space.isEmpty() || outer.isEmpty()) names.add(full);
        return space;
    }

    void field(ObjectNode field, String at, int depth, String space) throws IOException {
        if (choose(at + "tag", 10) == 0) field.put("tag", 1).put("order", oneOf(at + "order", "ascending", "IGNORE")).put("doc", "");
        if (choose(at + "formerly", 5) == 0) field.putArray("aliases").add(oneOf(at + "former", "g", "g", "h") + at);
        JsonNode type = type(at, depth + 1, space, false);
        field.put("name", oneOf(at + "label", "f", "f", "f", "f", "f", "g") + at).set("type", type);
        if (type.isArray() && !type.isEmpty()) type = type.get(choose(at + "defaulted", type.size()));
        String value = switch (choose(at + "wrong", 40) == 0 ? "any" : (type.isObject() ? type.get("type") : type).asText()) {
            case "any" -> oneOf(at + "any", "null", "1.5", "3000000000", "'A'", "[1]", "{}");
            case "null" -> "null";
            case "boolean" -> "true";
            case "int", "long" -> "-7";
            case "float", "double" -> oneOf(at + "number", "0", "-0.0", "2.5e10", "100.0", "'1'", "'NaN'");
            case "string", "bytes", "enum", "fixed" -> oneOf(at + "text", "'A'", "'\\u00ff\\u000b'");
            case "array" -> "[]";
            case "map" -> "{}";
            default -> null;
        };
        if (value != null && choose(at + "default", 3) != 0) field.set("default", json(value));
    }

    Schema parse(ObjectNode answer) throws IOException {
        String source = type("", 0, "", false).toString();
        answer.put("source", source);
        try {
            Schema schema = new Schema.Parser().parse(source);
            answer.put("text", schema.toString());
            return schema;
        } catch (AvroRuntimeException | NumberFormatException invalid) {
            answer.put("error", invalid.getMessage());
            return null;
        }
    }

    static boolean canRead(Schema reader, Schema writer) {
        try {
            return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult().getIncompatibilities().isEmpty();
        } catch (AvroRuntimeException ambiguousAlias) {
            return false;
        }
    }

    /** A random record, or null if the schema has an empty union or leads too deep. */
    static byte[] record(Schema schema, long seed) throws IOException {
        try {
            var bytes = new ByteArrayOutputStream();
            Object value = new RandomData(schema, 1, seed).iterator().next();
            new GenericDatumWriter<>(schema).write(value, EncoderFactory.get().directBinaryEncoder(bytes, null));
            return value != null && value.toString().length() > 600 ? null : bytes.toByteArray();
        } catch (RuntimeException | StackOverflowError none) {
            return null;
        }
    }

    public static void main(String[] arguments) throws IOException {
        try (var out = Files.newBufferedWriter(Path.of(arguments[1]))) {
            for (long seed = 0, left = Long.parseLong(arguments[0]); left > 0; seed++) {
                ObjectNode pair = JSON.createObjectNode();
                Schema reader = new Pairs(seed, 0).parse(pair.putObject("reader"));
                Schema writer = new Pairs(seed, 1).parse(pair.putObject("writer"));
                // Java fails with an internal error on some defaults of a recursive type.
                if (pair.findValuesAsText("error").contains("Schema fields not set yet")) continue;
                if (reader != null && writer != null) {
                    if (reader.toString().equals(writer.toString())) continue;
                    pair.put("compatible", canRead(reader, writer));
                    if (left-- % 4 == 0) pair.put("record", record(writer, seed));
                }
                out.write(pair + "\n");
            }
        }
    }
}
