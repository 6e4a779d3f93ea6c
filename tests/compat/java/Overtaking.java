// Java's producer goes on writing to a new leader while the old leader's answer is outstanding, and then retries the old batch (PID-8).
// A paused follower of another partition holds that answer back, until the old leader is killed.
// The argument is the binary. Prints 'ok' and 'FAIL' lines.
import java.io.BufferedReader;
import java.io.IOException;
import java.io.PrintStream;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;

public final class Overtaking {
    private static final String TOPIC = "overtaking";
    private static final int MOVED = 0;
    private static final int HELD = 1;
    /** It gives the producer an idle connection to the new leader, which it then prefers for Metadata. */
    private static final int OTHER = 2;

    private static BufferedReader answers;
    private static PrintStream commands;
    private static String bootstrap;

    public static void main(String[] arguments) throws Exception {
        // With these timeouts, the paused node stays in the ISR.
        Process dev = new ProcessBuilder(arguments[0], "dev", "--ephemeral", "--free-ports", "--control", "--no-schema-registry",
            "--override=broker.session.timeout.ms=120000", "--override=replica.lag.time.max.ms=120000")
            .redirectError(ProcessBuilder.Redirect.INHERIT).start();
        answers = dev.inputReader();
        commands = new PrintStream(dev.getOutputStream(), true);
        bootstrap = answer().get("bootstrap.servers");
        // A request may go to the paused node.
        Clients.admin = Admin.create(Map.of("bootstrap.servers", bootstrap, "request.timeout.ms", 2_000));
        Clients.check("a batch that later ones have overtaken at a change of leaders gets its offset", Overtaking::overtake);
        Clients.end();
    }

    private static void overtake() throws Exception {
        Admin admin = Clients.admin;
        int from = admin.describeMetadataQuorum().quorumInfo().get().leaderId(), to = from % 3 + 1, paused = to % 3 + 1;
        var replicas = Map.of(MOVED, List.of(from, to), HELD, List.of(from, paused), OTHER, List.of(to, from));
        // One replica is left after the kill.
        admin.createTopics(List.of(new NewTopic(TOPIC, replicas).configs(Map.of("min.insync.replicas", "1")))).all().get();
        var moved = new TopicPartition(TOPIC, MOVED);
        admin.alterPartitionReassignments(Map.of(moved, Optional.of(new NewPartitionReassignment(List.of(to, from))))).all().get();

        // The linger puts two partitions into one request.
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "linger.ms", 100, "metadata.max.age.ms", 200,
            "delivery.timeout.ms", 40_000);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int partition : replicas.keySet()) {
                send(producer, partition).get();
            }
            // Without a connection to that node, the producer doesn't ask it for Metadata.
            command("restart " + paused);
            command("pause " + paused);
            Future<RecordMetadata> old = send(producer, MOVED);
            send(producer, HELD);
            Clients.until("the old batch to be committed", () -> committedEnd(admin, moved) == 2);
            admin.electLeaders(ElectionType.PREFERRED, Set.of(moved)).all().get();
            Clients.until("the producer to know the new leader", () -> leaderOf(producer) == to);
            for (long offset = 2; offset < 12; offset++) {
                Clients.expect(offset, send(producer, MOVED).get().offset());
            }
            Clients.expect(false, old.isDone());
            command("kill " + from);
            command("resume " + paused);
            Clients.expect(1L, old.get().offset());
            Clients.expect(12L, send(producer, MOVED).get().offset());
        }
    }

    private static long committedEnd(Admin admin, TopicPartition partition) throws Exception {
        return admin.listOffsets(Map.of(partition, OffsetSpec.latest())).partitionResult(partition).get().offset();
    }

    private static int leaderOf(KafkaProducer<String, String> producer) {
        return producer.partitionsFor(TOPIC).stream().filter(it -> it.partition() == MOVED).findAny().orElseThrow().leader().id();
    }

    private static Future<RecordMetadata> send(KafkaProducer<String, String> producer, int partition) {
        return producer.send(new ProducerRecord<>(TOPIC, partition, null, "record"));
    }

    private static void command(String line) throws IOException {
        commands.println(line);
        Clients.expect(null, answer().get("error"));
    }

    private static Map<String, String> answer() throws IOException {
        var fields = new HashMap<String, String>();
        for (String line = answers.readLine(); !line.isEmpty(); line = answers.readLine()) {
            fields.put(line.substring(0, line.indexOf('=')), line.substring(line.indexOf('=') + 1));
        }
        return fields;
    }
}
