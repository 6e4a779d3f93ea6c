import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.CreateDelegationTokenOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.ScramCredentialInfo;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.errors.GroupAuthorizationException;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.serialization.StringDeserializer;

/** `Administration SERVERS`: creates the users, ACLs and topics of security/cases.py, then checks what only the Java client can do. */
public final class Administration {
    private static String servers;
    private static Admin admin;

    public static void main(String[] args) throws Exception {
        servers = args[0];
        admin = Admin.create(as("admin"));
        prepare();
        Clients.check("java: a delegation token has its owner's rights until it is removed", Administration::token);
        Clients.check("java: a transaction with offsets", Administration::transaction);
        Clients.check("java: 2 MB in each direction while TLS 1.3 changes its keys", Administration::keyUpdates);
        Clients.check("java: a quota throttles only its user", Administration::quota);
        Clients.check("java: a user can't write to a topic without an ACL", () ->
            Clients.refused(TopicAuthorizationException.class, () -> write(as("writer"), "quota", 1)));
        Clients.check("java: a share consumer needs to read its group and its topic", Administration::shareGroup);
        admin.close();
    }

    private static void prepare() throws Exception {
        for (ScramMechanism mechanism : List.of(ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512)) {
            var credential = new UserScramCredentialUpsertion("alice", new ScramCredentialInfo(mechanism, 4096), "alice-s3cr3t");
            Clients.get(admin.alterUserScramCredentials(List.of(credential)).all());
        }
        List<String> topics = new ArrayList<>(List.of("token", "transaction", "keys", "quota", "queue"));
        ShareConsumers.configure(admin, "queue", Map.of());
        List<AclBinding> acls = new ArrayList<>(List.of(
            allow("alice", AclOperation.READ, ResourceType.TOPIC, "*"),
            allow("alice", AclOperation.WRITE, ResourceType.TOPIC, "*"),
            allow("alice", AclOperation.READ, ResourceType.GROUP, "*"),
            allow("alice", AclOperation.WRITE, ResourceType.TRANSACTIONAL_ID, "transaction"),
            allow("writer", AclOperation.READ, ResourceType.TOPIC, "queue"),
            allow("slow", AclOperation.READ, ResourceType.GROUP, "queue"),
            allow("slow", AclOperation.DESCRIBE, ResourceType.TOPIC, "queue"),
            allow("slow", AclOperation.WRITE, ResourceType.TOPIC, "quota")));
        for (Cases.Case one : Cases.all()) {
            if (!one.kind().equals("refused")) {
                topics.add(one.topic());
            }
            if (one.kind().equals("write")) {
                acls.add(allow(one.user(), AclOperation.WRITE, ResourceType.TOPIC, one.topic()));
            }
        }
        Clients.get(admin.createAcls(acls).all());
        Clients.get(admin.alterClientQuotas(List.of(new ClientQuotaAlteration(new ClientQuotaEntity(Map.of("user", "slow")),
            List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 1000.0))))).all());
        Clients.get(admin.createTopics(topics.stream().map(topic -> new NewTopic(topic, 1, (short) 3)).toList()).all());
    }

    private static void token() throws Exception {
        var options = new CreateDelegationTokenOptions().owner(new KafkaPrincipal("User", "alice"))
            .renewers(List.of(new KafkaPrincipal("User", "admin")));
        var token = Clients.get(admin.createDelegationToken(options).delegationToken());
        Files.writeString(Path.of("secrets.txt"), token.hmacAsBase64String() + "\n");
        Map<String, Object> settings = Cases.settings(servers, "SCRAM-SHA-512", token.tokenInfo().tokenId(), token.hmacAsBase64String());
        settings.compute("sasl.jaas.config", (key, entry) -> entry.toString().replace(";", " tokenauth=\"true\";"));
        write(settings, "token", 1);
        Cases.read(settings, "token", 1);
        try (Admin owner = Admin.create(settings)) {
            Clients.refused(TopicAuthorizationException.class, () -> Clients.get(owner.deleteTopics(List.of("token")).all()));
        }
        Clients.get(admin.expireDelegationToken(token.hmac()).expiryTimestamp());
        try (Admin owner = Admin.create(settings)) {
            Clients.refused(SaslAuthenticationException.class, () -> Clients.get(owner.listTopics().names()));
        }
    }

    private static void transaction() throws Exception {
        Map<String, Object> settings = as("alice");
        settings.putAll(Map.of("transactional.id", "transaction", "group.id", "in-transaction"));
        var offsets = Map.of(new TopicPartition("token", 0), new OffsetAndMetadata(1));
        try (var producer = Cases.producer(settings);
            var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("transaction", "aborted")).get();
            producer.abortTransaction();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("transaction", Cases.value(0)));
            producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
            producer.commitTransaction();
            Clients.expect(offsets, consumer.committed(offsets.keySet()));
        }
        Cases.read(settings, "transaction", 1);
    }

    /** security/run.sh sets the limit of a key. A failed change would close the connection, and the producer would retry. */
    private static void keyUpdates() throws Exception {
        Clients.expect(0.0, write(as("alice"), "keys", 60).get("record-retry-total"));
        Cases.read(as("alice"), "keys", 60);
    }

    private static void quota() throws Exception {
        Clients.expect(true, write(as("slow"), "quota", 1).get("produce-throttle-time-max") > 0);
        Clients.expect(0.0, write(as("alice"), "quota", 1).get("produce-throttle-time-max"));
    }

    private static void shareGroup() throws Exception {
        write(as("alice"), "queue", 1);
        Clients.refused(GroupAuthorizationException.class, () -> takeFromQueue("writer"));
        Clients.refused(TopicAuthorizationException.class, () -> takeFromQueue("slow"));
        Clients.expect(1, takeFromQueue("alice"));
    }

    /** Returns the delivery count of the first record. */
    private static int takeFromQueue(String user) throws Exception {
        Map<String, Object> settings = as(user);
        settings.keySet().removeAll(List.of("auto.offset.reset", "isolation.level"));
        try (var member = ShareConsumers.subscribed(settings, "queue", "queue")) {
            return ShareConsumers.take(member, 1, record -> AcknowledgeType.ACCEPT).get(0).deliveryCount().orElseThrow();
        }
    }

    /** Returns the producer's metrics afterwards. */
    private static Map<String, Double> write(Map<String, Object> settings, String topic, int count) throws Exception {
        try (KafkaProducer<String, String> producer = Cases.producer(settings)) {
            for (int number = 0; number < count; number++) {
                producer.send(new ProducerRecord<>(topic, Cases.value(number))).get();
            }
            return producer.metrics().values().stream().filter(metric -> metric.metricName().group().equals("producer-metrics"))
                .collect(Collectors.toMap(metric -> metric.metricName().name(), metric -> ((Number) metric.metricValue()).doubleValue()));
        }
    }

    private static Map<String, Object> as(String user) {
        return Cases.settings(servers, "PLAIN", user, user + "-s3cr3t");
    }

    private static AclBinding allow(String user, AclOperation operation, ResourceType type, String name) {
        return new AclBinding(new ResourcePattern(type, name, PatternType.LITERAL),
            new AccessControlEntry("User:" + user, "*", operation, AclPermissionType.ALLOW));
    }
}
