// The Admin client with bootstrap.controllers (KIP-919), as operators for Kubernetes use it. Prints 'ok' and 'FAIL' lines.
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ConfigEntry.ConfigSource;
import org.apache.kafka.clients.admin.DescribeClusterResult;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.QuorumInfo;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.MismatchedEndpointTypeException;
import org.apache.kafka.server.common.MetadataVersion;

public final class Controllers {
    private static final Map<Integer, String> ADDRESSES = new TreeMap<>();
    private static final String KEY = "message.max.bytes";
    private static Admin admin;

    public static void main(String[] arguments) throws Exception {
        Clients.connect(arguments[0]);
        QuorumInfo quorum = quorum(Clients.admin);
        quorum.nodes().forEach((id, node) -> ADDRESSES.put(id, node.endpoints().get(0).host() + ":" + node.endpoints().get(0).port()));
        int standby = ADDRESSES.keySet().stream().filter(id -> id != quorum.leaderId()).findFirst().orElseThrow();
        admin = Admin.create(Map.of("bootstrap.controllers", ADDRESSES.get(standby)));
        Clients.check("KIP-919: a standby leads to all controllers and to the active one", Controllers::cluster);
        Clients.check("KIP-919: the quorum shows when each voter was caught up", Controllers::voters);
        Clients.check("KIP-919: each controller's configuration is read and changed", Controllers::configs);
        Clients.check("KIP-919: a broker's port is refused", () -> wrongPort(arguments[0]));
        Clients.check("Kafka's library knows the reported metadata.version, and can set its own", Controllers::metadataVersion);
        Clients.end();
    }

    private static void cluster() throws Exception {
        DescribeClusterResult cluster = admin.describeCluster();
        Clients.expect(Clients.get(Clients.admin.describeCluster().clusterId()), Clients.get(cluster.clusterId()));
        Clients.expect(ADDRESSES, Clients.get(cluster.nodes()).stream().collect(Collectors.toMap(Node::id, node -> node.host() + ":" + node.port())));
        Clients.expect(quorum(admin).leaderId(), Clients.get(cluster.controller()).id());
    }

    private static void voters() throws Exception {
        Clients.expect(ADDRESSES.keySet(), quorum(admin).voters().stream().filter(voter -> voter.lastCaughtUpTimestamp().isPresent())
            .map(QuorumInfo.ReplicaState::replicaId).collect(Collectors.toSet()));
    }

    private static void configs() throws Exception {
        for (int id : ADDRESSES.keySet()) {
            ConfigResource node = new ConfigResource(ConfigResource.Type.BROKER, String.valueOf(id));
            Clients.expect(node.name(), config(node).get("node.id").value());
            alter(node, AlterConfigOp.OpType.SET, "2000000");
            Clients.until("the new value", () -> config(node).get(KEY).value().equals("2000000"));
            alter(node, AlterConfigOp.OpType.DELETE, null);
            Clients.until("the default", () -> config(node).get(KEY).source() == ConfigSource.DEFAULT_CONFIG);
        }
    }

    private static void wrongPort(String brokers) throws Exception {
        Admin mistaken = Admin.create(Map.of("bootstrap.controllers", brokers));
        Clients.refused(MismatchedEndpointTypeException.class, () -> quorum(mistaken));
        mistaken.close(Duration.ZERO);
    }

    private static void metadataVersion() throws Exception {
        MetadataVersion first = version(admin);
        Clients.expect(first, version(Clients.admin));
        update(MetadataVersion.LATEST_PRODUCTION, FeatureUpdate.UpgradeType.UPGRADE);
        update(first, FeatureUpdate.UpgradeType.SAFE_DOWNGRADE);
    }

    private static void update(MetadataVersion wanted, FeatureUpdate.UpgradeType type) throws Exception {
        FeatureUpdate update = new FeatureUpdate(wanted.featureLevel(), type);
        Clients.get(admin.updateFeatures(Map.of(MetadataVersion.FEATURE_NAME, update), new UpdateFeaturesOptions()).all());
        Clients.until("metadata.version " + wanted, () -> version(admin) == wanted && version(Clients.admin) == wanted);
    }

    /** Throws for a level that is newer than the library. */
    private static MetadataVersion version(Admin client) throws Exception {
        var features = Clients.get(client.describeFeatures().featureMetadata()).finalizedFeatures();
        return MetadataVersion.fromFeatureLevel(features.get(MetadataVersion.FEATURE_NAME).maxVersionLevel());
    }

    private static QuorumInfo quorum(Admin client) throws Exception {
        return Clients.get(client.describeMetadataQuorum().quorumInfo());
    }

    private static Config config(ConfigResource node) throws Exception {
        return Clients.get(admin.describeConfigs(Set.of(node)).all()).get(node);
    }

    private static void alter(ConfigResource node, AlterConfigOp.OpType type, String value) throws Exception {
        Clients.get(admin.incrementalAlterConfigs(Map.of(node, List.of(new AlterConfigOp(new ConfigEntry(KEY, value), type)))).all());
    }
}
