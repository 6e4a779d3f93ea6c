// The Java worker of main.py, which describes the lines that it prints and reads. Arguments: BOOTSTRAP QUEUE.
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

public final class Worker {
    public static void main(String[] arguments) throws IOException {
        Map<String, Object> config = Map.of("bootstrap.servers", arguments[0], "group.id", arguments[1], "share.acknowledgement.mode", "explicit");
        var answers = new BufferedReader(new InputStreamReader(System.in));
        try (var member = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            member.subscribe(List.of(arguments[1]));
            while (!System.out.checkError()) {
                var records = member.poll(Duration.ofSeconds(1));
                records.forEach(record -> System.out.print(record.offset() + "/" + record.key() + "/" + record.value() + " "));
                System.out.println();
                for (var record : records) {
                    member.acknowledge(record, answers.readLine().equals("accept") ? AcknowledgeType.ACCEPT : AcknowledgeType.RELEASE);
                }
            }
        }
    }
}
