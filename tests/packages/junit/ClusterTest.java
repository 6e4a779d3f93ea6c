import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import klamm.junit.KlammCluster;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

class ClusterTest {
    @RegisterExtension
    static final KlammCluster CLUSTER = new KlammCluster().withConfig("group.initial.rebalance.delay.ms", 0).withConfig("num.partitions", 2);

    @Test
    void aRecordIsWrittenAndRead() throws Exception {
        Map<String, Object> config =
            Map.of("bootstrap.servers", CLUSTER.getBootstrapServers(), "group.id", "test", "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            producer.send(new ProducerRecord<>("orders", "hello")).get();
            assertEquals(2, producer.partitionsFor("orders").size());
            consumer.subscribe(List.of("orders"));
            assertEquals("hello", consumer.poll(Duration.ofSeconds(60)).iterator().next().value());
        }
    }

    @Test
    void theRegistryAnswers() throws Exception {
        try (var subjects = URI.create(CLUSTER.getSchemaRegistryUrl() + "/subjects").toURL().openStream()) {
            assertEquals("[]", new String(subjects.readAllBytes()));
        }
    }

    @Test
    void theErrorNamesAWrongOption() {
        var error = assertThrows(IllegalStateException.class, new KlammCluster().withNodes(0)::start);
        assertTrue(error.getMessage().contains("--nodes"), error.getMessage());
    }

    @Test
    void aSecureClusterTakesARecordAfterEachFault() throws Exception {
        try (var cluster = new KlammCluster().withSecure(true).withTopic("orders", 1).start()) {
            int leader = cluster.leader("orders", 0);
            cluster.pause(leader);
            assertNotEquals(leader, cluster.leader("orders", 0));
            cluster.resume(leader);
            cluster.kill(leader);
            cluster.restart(leader);
            assertEquals("SASL_SSL", cluster.getClientConfig().get("security.protocol"));
            assertTrue(cluster.getSchemaRegistryConfig().get("basic.auth.user.info").toString().startsWith("admin:"));
            try (var producer = new KafkaProducer<>(cluster.getClientConfig(), new StringSerializer(), new StringSerializer())) {
                producer.send(new ProducerRecord<>("orders", "hello")).get();
            }
        }
    }

    @Test
    void errorsGiveTheirReason() {
        assertEquals("there is no node 4", assertThrows(IllegalStateException.class, () -> CLUSTER.kill(4)).getMessage());
        assertThrows(IllegalArgumentException.class, () -> CLUSTER.createTopic("a 1\nkill", 1));
        assertThrows(IllegalStateException.class, () -> CLUSTER.createTopic("a", 1, Map.of("cleanup.policy", "shred")));
        assertThrows(IllegalStateException.class, new KlammCluster().withNodes(1).withTopic("a/b", 1)::start);
        var error = assertThrows(IllegalStateException.class, new KlammCluster().withNodes(1).withConfig("num.partitions", "many")::start);
        assertTrue(error.getMessage().matches("(?s).*its log.*num.partitions.*"), error.getMessage());
    }

    @Nested
    class WithAnInstanceField {
        @RegisterExtension
        final KlammCluster own = new KlammCluster().withNodes(1).withSchemaRegistry(false);

        @Test
        void theTestHasItsOwnCluster() {
            assertEquals(1, own.getBootstrapServers().split(",").length);
            assertThrows(IllegalStateException.class, own::getSchemaRegistryUrl);
        }
    }

    @AfterAll
    static void onlyTheClusterOfTheClassStillRuns() {
        assertEquals(3, CLUSTER.getBootstrapServers().split(",").length);
        assertEquals(1, ProcessHandle.current().children().count());
    }
}
