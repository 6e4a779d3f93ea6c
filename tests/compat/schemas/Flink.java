import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import java.util.Scanner;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.entities.SchemaReference;
import org.apache.flink.avro.shaded.org.apache.avro.Schema;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumReader;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumWriter;
import org.apache.flink.avro.shaded.org.apache.avro.io.DecoderFactory;
import org.apache.flink.avro.shaded.org.apache.avro.io.EncoderFactory;
import org.apache.flink.formats.avro.registry.confluent.ConfluentSchemaRegistryCoder;

/**
 * The coder of Apache Flink's format avro-confluent, over the copy of Confluent's Java client in Flink's jar. Confluent's own
 * serializers aren't on Maven Central. libraries.py describes the lines that this program reads and prints.
 */
final class Flink {
    public static void main(String[] arguments) throws Exception {
        for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
            String[] words = lines.nextLine().split(" ");
            String verb = words[0], reference = words[3], subject = words[4] + "-value", input = words[5];
            var client = new CachedSchemaRegistryClient(System.getenv("REGISTRY"), 10);
            var coder = new ConfluentSchemaRegistryCoder(subject, client);
            System.out.println(verb.equals("write") ? write(coder, register(client, subject, reference), input) : read(coder, input));
        }
    }

    private static Schema register(CachedSchemaRegistryClient client, String subject, String reference) throws Exception {
        var customer = new AvroSchema(Files.readString(Path.of("shop/customer.avsc")));
        client.register(reference, customer);
        var references = List.of(new SchemaReference(reference, reference, client.getVersion(reference, customer)));
        var order = client.parseSchema("AVRO", Files.readString(Path.of("shop/order.avsc")), references).orElseThrow();
        client.register(subject, order);
        return (Schema) order.rawSchema();
    }

    /** The coder sends the schema with the customer in place of the reference. */
    private static String write(ConfluentSchemaRegistryCoder coder, Schema schema, String json) throws Exception {
        Object order = new GenericDatumReader<>(schema).read(null, DecoderFactory.get().jsonDecoder(schema, json));
        var bytes = new ByteArrayOutputStream();
        coder.writeSchema(schema, bytes);
        new GenericDatumWriter<>(schema).write(order, EncoderFactory.get().directBinaryEncoder(bytes, null));
        return HexFormat.of().formatHex(bytes.toByteArray());
    }

    private static String read(ConfluentSchemaRegistryCoder coder, String hex) throws Exception {
        var bytes = new ByteArrayInputStream(HexFormat.of().parseHex(hex));
        var reader = new GenericDatumReader<>(coder.readSchema(bytes));
        return reader.read(null, DecoderFactory.get().binaryDecoder(bytes, null)).toString();
    }
}
