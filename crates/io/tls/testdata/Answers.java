import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.Security;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;
import javax.security.auth.x500.X500Principal;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;
import org.bouncycastle.jce.provider.BouncyCastleProvider;
import sun.security.util.HostnameChecker;

/** Records how Java judges the certificates and stores of make.sh, and how it writes distinguished names. */
public class Answers {
    static final String[] NAMES = {
        "CN=alice", "CN=alice, OU=Data, O=Acme, L=Bonn, ST=NRW, C=DE", "C=DE, O=Acme, CN=alice",
        "EMAILADDRESS=alice@a.test, CN=alice", "UID=alice, DC=a, DC=test", "STREET=Main St. 1", "SERIALNUMBER=17",
        "SURNAME=Doe, GIVENNAME=Jo, T=Dr", "1.2.3.4=custom", "CN=alice+UID=7+OU=x, O=Acme", "OU=a, OU=b, OU=c",
        "O=Acme\\, Inc.", "CN=a\\+b", "CN=a\\=b", "CN=\\\"a\\\"", "CN=a\\\\b", "CN=\\<a\\>", "CN=a\\;b", "CN=\\#a\\#b",
        "CN=#0c06202061622020", "CN=#0c022020", "CN=a  b", "CN=a/b:c@d", "CN=*.a.test", "CN=J\u00fcrgen",
        "O=\u682a\u5f0f\u4f1a\u793e", "CN=#0c03610062", "CN=#1403615f62", "CN=#1603614062", "CN=#020107",
        "CN=#1c0400000061", "CN=", "", "2.5.4.13=" + "x".repeat(130),
    };
    static final String[] HOSTS = {
        "localhost", "LocalHost", "127.0.0.1", "::1", "a.test", "x.a.test", "y.x.a.test", "kafka-1.b.test", "x.b.test",
    };

    static final char[] SECRET = "store-secret".toCharArray();

    static Path out;

    interface Check {
        void run() throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        out = Path.of(arguments[0]);
        writeStores();
        Files.write(out.resolve("java-names.tsv"), names());
        Files.write(out.resolve("java-hosts.tsv"), hosts());
        Files.write(out.resolve("verdicts.tsv"), verdicts());
    }

    static void writeStores() throws Exception {
        var bouncyCastle = new BouncyCastleProvider();
        Security.addProvider(bouncyCastle);
        var store = empty(KeyStore.getInstance("PKCS12", bouncyCastle));
        store.setKeyEntry("broker", key("broker", "RSA"), SECRET, read("broker middle"));
        save(store, "bouncy-castle.p12");
        store = empty(KeyStore.getInstance("PKCS12", bouncyCastle));
        store.setCertificateEntry("root", read("root")[0]);
        save(store, "bouncy-castle-trust.p12");
        // Kafka runs without Bouncy Castle, so the verdicts must come from the JDK alone.
        Security.removeProvider(bouncyCastle.getName());

        store = empty(KeyStore.getInstance("PKCS12"));
        store.setKeyEntry("broker", key("broker", "RSA"), "key-secret".toCharArray(), read("broker middle"));
        save(store, "key-password.p12");
        store = empty(KeyStore.getInstance("PKCS12"));
        for (String name : List.of("client.b.test", "old.b.test", "a.test", "b.test")) {
            store.setKeyEntry(name, key(name, "EC"), SECRET, read(name));
        }
        save(store, "hosts.p12");
        var dsa = KeyStore.getInstance(out.resolve("self-signed-dsa.jks").toFile(), SECRET);
        for (String type : List.of("PKCS12", "JKS")) {
            store = empty(KeyStore.getInstance(type));
            store.setKeyEntry("dsa", dsa.getKey("mykey", SECRET), SECRET, dsa.getCertificateChain("mykey"));
            store.setKeyEntry("short", key("short-leaf", "RSA"), SECRET, read("short-leaf"));
            store.setKeyEntry("broker", key("broker", "RSA"), SECRET, read("broker middle"));
            save(store, type.equals("JKS") ? "unused-keys.jks" : "unused-keys.p12");
        }
    }

    static KeyStore empty(KeyStore store) throws Exception {
        store.load(null, null);
        return store;
    }

    static void save(KeyStore store, String name) throws Exception {
        try (var file = Files.newOutputStream(out.resolve(name))) {
            store.store(file, SECRET);
        }
    }

    static PrivateKey key(String name, String algorithm) throws Exception {
        String base64 = Files.readString(Path.of(name + ".key")).replaceAll("-----.*-----", "");
        return KeyFactory.getInstance(algorithm).generatePrivate(new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(base64)));
    }

    /** Columns: the name in DER, its text. */
    static List<String> names() {
        var lines = new ArrayList<String>();
        for (String name : NAMES) {
            byte[] der = new X500Principal(name).getEncoded();
            lines.add(Base64.getEncoder().encodeToString(der) + "\t" + new X500Principal(der).getName());
        }
        return lines;
    }

    /** Columns: the certificate, the host, whether they match. */
    static List<String> hosts() throws Exception {
        var checker = HostnameChecker.getInstance(HostnameChecker.TYPE_TLS);
        var lines = new ArrayList<String>();
        for (String name : List.of("version-1", "wildcard", "address", "address-in-cn", "two-names")) {
            for (String host : HOSTS) {
                lines.add(name + "\t" + host + "\t" + passes(() -> checker.match(host, read(name)[0])));
            }
        }
        return lines;
    }

    /** The table of verdicts. A chain comes with its trusted certificates, and a store with its passwords. */
    static List<String> verdicts() throws Exception {
        var lines = new ArrayList<>(List.of("role\tinput\twith\tJava\tKlamm\twhy they differ"));
        for (String line : Files.readAllLines(Path.of("rows"))) {
            String[] row = line.split("\t");
            boolean java = passes(() -> {
                if (row[0].endsWith("store")) {
                    checkStore(row[0], row[1], row[2].split(" "));
                } else {
                    checkChain(row[0], read(row[1]), read(row[2]));
                }
            });
            boolean klamm = row[3].equals("-") ? java : !java;
            lines.add(String.join("\t", row[0], row[1], row[2], java ? "taken" : "refused", klamm ? "taken" : "refused", row[3]));
        }
        return lines;
    }

    static void checkChain(String role, X509Certificate[] chain, X509Certificate[] trusted) throws Exception {
        var store = empty(KeyStore.getInstance("JKS"));
        for (var certificate : trusted) {
            store.setCertificateEntry("entry" + store.size(), certificate);
        }
        var factory = TrustManagerFactory.getInstance("PKIX");
        factory.init(store);
        var manager = (X509TrustManager) factory.getTrustManagers()[0];
        if (role.equals("server")) {
            manager.checkServerTrusted(chain, "UNKNOWN");
        } else {
            manager.checkClientTrusted(chain, "EC");
        }
    }

    /** Loads a store as Kafka does. It must have an entry. */
    static void checkStore(String role, String name, String[] passwords) throws Exception {
        var settings = new HashMap<String, String>();
        settings.put("ssl." + role + ".location", out.resolve(name).toString());
        settings.put("ssl." + role + ".type", name.endsWith(".jks") ? "JKS" : name.endsWith(".p12") ? "PKCS12" : "PEM");
        if (!passwords[0].equals("-")) {
            settings.put("ssl." + role + ".password", passwords[0]);
        }
        if (passwords.length > 1) {
            settings.put("ssl.key.password", passwords[1]);
        }
        try (var factory = new DefaultSslEngineFactory()) {
            factory.configure(new ConfigDef().withClientSslSupport().parse(settings));
            if ((role.equals("keystore") ? factory.keystore() : factory.truststore()).size() == 0) {
                throw new CertificateException("the store is empty");
            }
        }
    }

    /** Java throws a NullPointerException for a URI without a host below a name constraint, which ends the handshake. */
    static boolean passes(Check check) throws Exception {
        try {
            check.run();
            return true;
        } catch (CertificateException | KafkaException | NullPointerException refused) {
            return false;
        }
    }

    static X509Certificate[] read(String names) throws Exception {
        var certificates = new ArrayList<X509Certificate>();
        for (String name : names.split(" ")) {
            try (var file = Files.newInputStream(Path.of(name + ".crt"))) {
                certificates.add((X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(file));
            }
        }
        return certificates.toArray(X509Certificate[]::new);
    }
}
