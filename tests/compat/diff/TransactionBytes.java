import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.Optional;
import java.util.StringJoiner;
import org.apache.kafka.common.record.internal.CompressionType;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;

/** The bytes of markers and of records of __transaction_state, in hexadecimal digits. Words replace producer ids, times and checksums. */
final class TransactionBytes {
    private final ByteBuffer rest;
    private final StringJoiner shown = new StringJoiner(" ");

    private TransactionBytes(ByteBuffer bytes) {
        rest = bytes;
    }

    /** Empty for a batch of a client. */
    static Optional<String> of(RecordBatch batch) {
        if (batch.isControlBatch()) {
            batch.ensureValid();
            ByteBuffer bytes = ByteBuffer.allocate(batch.sizeInBytes());
            batch.writeTo(bytes);
            return Optional.of(new TransactionBytes(bytes.flip()).marker());
        }
        StringJoiner records = new StringJoiner("; ");
        if (batch.compressionType() == CompressionType.NONE) {
            for (Record record : batch) {
                // A coordinator's key begins with its version. The keys of scenarios begin with a letter.
                if (record.keySize() > 2 && record.key().getShort() == 0) {
                    records.add(new TransactionBytes(record.key()).end() + " = " + new TransactionBytes(record.value()).state());
                }
            }
        }
        return records.length() == 0 ? Optional.empty() : Optional.of(records.toString());
    }

    private String marker() {
        copy(17); // base offset, length, leader epoch, magic
        rest.getInt();
        shown.add("<crc>");
        copy(6); // attributes, last offset delta
        mask("<time>");
        mask("<time>");
        mask("<producer>");
        return end();
    }

    /** A value of version 1. */
    private String state() {
        copy(2); // version
        long producer = rest.getLong();
        shown.add("<producer>");
        copy(7); // epoch, timeout, state
        for (int topics = varint() - 1; topics > 0; topics--) {
            copy(varint() - 1); // name
            copy(4 * (varint() - 1)); // partitions
            varint(); // no tags
        }
        mask("<time>");
        mask("<time>");
        for (int tags = varint(); tags > 0; tags--) {
            boolean isProducerId = varint() <= 1;
            int size = varint();
            if (isProducerId) {
                shown.add(rest.getLong() == producer ? "<producer>" : "<other producer>");
            } else {
                copy(size);
            }
        }
        return end();
    }

    /** All counts and lengths of the scenarios fit in one byte. */
    private int varint() {
        copy(1);
        return rest.get(rest.position() - 1);
    }

    /** A negative number means "none", and is shown. */
    private void mask(String word) {
        long value = rest.getLong();
        shown.add(value < 0 ? HexFormat.of().toHexDigits(value) : word);
    }

    private void copy(int count) {
        byte[] bytes = new byte[count];
        rest.get(bytes);
        shown.add(HexFormat.of().formatHex(bytes));
    }

    private String end() {
        copy(rest.remaining());
        return shown.toString().trim();
    }
}
