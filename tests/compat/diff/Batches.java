import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.zip.CRC32C;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.utils.internals.ByteBufferOutputStream;

/**
 * Builds the batch of a Produce request from a tree. `{values:[a, b], times:3, codec:gzip, pid:5, epoch:0, sequence:0,
 * transactional:true, magic:2, keys:false, time:1}` is a valid batch, with each value repeated. These fields spoil it, and keep its CRC right:
 * <pre>
 * plain:"HEX"      other bytes in place of the records, which are then compressed
 * payload:"HEX"    other bytes in place of the compressed records
 * frame:cut|extended|joined    the compressed records lack their last bytes, have more, or are two streams
 * count:N          the number of records, with the last offset delta that fits
 * delta:N, max:N, base:N       last offset delta, MaxTimestamp and base offset
 * attributes:N     more attribute bits
 * </pre>
 * `break:crc|max|magic|short|twice` damages the finished batch.
 */
final class Batches {
    private static final int HEADER = 61;

    private Batches() { }

    static MemoryRecords of(Map<String, Object> tree) {
        ByteBuffer bytes = valid(tree, codec(tree));
        if (number(tree, "magic", 2) == 2) {
            bytes = spoiled(bytes, tree);
        }
        switch (tree.getOrDefault("break", "").toString()) {
            case "crc" -> bytes.put(bytes.limit() - 1, (byte) (bytes.get(bytes.limit() - 1) ^ 1));
            // Some clients don't set MaxTimestamp.
            case "max" -> sealed(bytes.putLong(35, -1L));
            case "magic" -> bytes.put(16, (byte) 9);
            case "short" -> bytes.limit(bytes.limit() - 3);
            case "twice" -> bytes = ByteBuffer.wrap(joined(bytes.array(), bytes.array()));
            default -> { }
        }
        return MemoryRecords.readableRecords(bytes);
    }

    /** The records that scenarios have produced, as the Java consumer reads them. Their keys begin with `k`. */
    static List<Object> read(RecordBatch batch) {
        List<Object> records = new ArrayList<>();
        for (Record record : batch) {
            if (record.keySize() > 0 && record.key().get() == 'k') {
                CRC32C crc = new CRC32C();
                crc.update(record.key());
                crc.update(record.hasValue() ? record.value() : ByteBuffer.allocate(0));
                records.add(record.offset() + " at " + (record.timestamp() == batch.maxTimestamp() ? "the maximum" : "+" + record.timestamp() % 100_000)
                    + ": " + record.valueSize() + " bytes, checksum " + Long.toHexString(crc.getValue()));
            }
        }
        return records;
    }

    private static ByteBuffer valid(Map<String, Object> tree, Compression codec) {
        List<SimpleRecord> list = new ArrayList<>();
        long time = number(tree, "time", 1_700_000_000_000L);
        for (Object value : (List<?>) tree.getOrDefault("values", List.of("a"))) {
            byte[] key = Boolean.FALSE.equals(tree.get("keys")) ? null : ("k" + value).getBytes(StandardCharsets.UTF_8);
            byte[] bytes = value == null ? null : value.toString().repeat((int) number(tree, "times", 1)).getBytes(StandardCharsets.UTF_8);
            list.add(new SimpleRecord(time++, key, bytes));
        }
        SimpleRecord[] records = list.toArray(new SimpleRecord[0]);
        byte magic = (byte) number(tree, "magic", 2);
        MemoryRecords batch = tree.containsKey("pid")
            ? MemoryRecords.withRecords(magic, 0L, codec, TimestampType.CREATE_TIME, number(tree, "pid", -1), (short) number(tree, "epoch", 0),
                (int) number(tree, "sequence", 0), -1, Boolean.TRUE.equals(tree.get("transactional")), records)
            : MemoryRecords.withRecords(magic, 0L, codec, TimestampType.CREATE_TIME, records);
        return ByteBuffer.wrap(rest(batch.buffer()));
    }

    private static ByteBuffer spoiled(ByteBuffer valid, Map<String, Object> tree) {
        ByteBuffer bytes = ByteBuffer.wrap(joined(Arrays.copyOf(valid.array(), HEADER), payload(valid, tree)));
        bytes.putLong(0, number(tree, "base", 0)).putInt(8, bytes.limit() - 12);
        bytes.putShort(21, (short) (bytes.getShort(21) | number(tree, "attributes", 0)));
        int count = (int) number(tree, "count", bytes.getInt(57));
        bytes.putInt(57, count).putInt(23, (int) number(tree, "delta", count - 1));
        return sealed(bytes.putLong(35, number(tree, "max", bytes.getLong(35))));
    }

    private static byte[] payload(ByteBuffer valid, Map<String, Object> tree) {
        if (tree.containsKey("payload")) {
            return HexFormat.of().parseHex((String) tree.get("payload"));
        }
        if (!tree.containsKey("plain") && !tree.containsKey("frame")) {
            return rest(valid.duplicate().position(HEADER));
        }
        byte[] plain = tree.containsKey("plain") ? HexFormat.of().parseHex((String) tree.get("plain"))
            : rest(valid(tree, Compression.NONE).position(HEADER));
        byte[] whole = compressed(plain, tree);
        return switch (tree.getOrDefault("frame", "").toString()) {
            case "cut" -> Arrays.copyOf(whole, whole.length - 9);
            case "extended" -> Arrays.copyOf(whole, whole.length + 5);
            case "joined" -> joined(compressed(Arrays.copyOf(plain, 4), tree), compressed(Arrays.copyOfRange(plain, 4, plain.length), tree));
            default -> whole;
        };
    }

    private static byte[] compressed(byte[] plain, Map<String, Object> tree) {
        ByteBufferOutputStream sink = new ByteBufferOutputStream(1024);
        try (OutputStream encoder = codec(tree).wrapForOutput(sink, RecordBatch.MAGIC_VALUE_V2)) {
            encoder.write(plain);
        } catch (IOException failed) {
            throw new UncheckedIOException(failed);
        }
        return rest(sink.buffer().flip());
    }

    private static ByteBuffer sealed(ByteBuffer bytes) {
        CRC32C crc = new CRC32C();
        crc.update(bytes.duplicate().position(21));
        return bytes.putInt(17, (int) crc.getValue());
    }

    private static Compression codec(Map<String, Object> tree) {
        return Compression.of(tree.getOrDefault("codec", "none").toString()).build();
    }

    private static long number(Map<String, Object> tree, String field, long otherwise) {
        return Long.parseLong(tree.getOrDefault(field, otherwise).toString());
    }

    private static byte[] rest(ByteBuffer buffer) {
        byte[] bytes = new byte[buffer.remaining()];
        buffer.get(bytes);
        return bytes;
    }

    private static byte[] joined(byte[] first, byte[] second) {
        return ByteBuffer.allocate(first.length + second.length).put(first).put(second).array();
    }
}
