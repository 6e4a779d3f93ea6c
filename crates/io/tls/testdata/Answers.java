import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;
import javax.security.auth.x500.X500Principal;
import sun.security.util.HostnameChecker;

/** Records how Java judges the certificates of make.sh, and how it writes distinguished names. */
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

    interface Check {
        void run() throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        Files.write(Path.of(arguments[0], "java-names.tsv"), names());
        Files.write(Path.of(arguments[0], "java-hosts.tsv"), hosts());
        Files.write(Path.of(arguments[0], "java-chains.tsv"), chains());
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

    /** Columns: the chain, the truststore, whether a server is trusted, whether a client is. */
    static List<String> chains() throws Exception {
        var lines = new ArrayList<String>();
        for (String line : Files.readAllLines(Path.of("chains"))) {
            var chain = read(line.split("\t")[0]);
            var store = KeyStore.getInstance("JKS");
            store.load(null, null);
            for (var trusted : read(line.split("\t")[1])) {
                store.setCertificateEntry("entry" + store.size(), trusted);
            }
            var factory = TrustManagerFactory.getInstance("PKIX");
            factory.init(store);
            var manager = (X509TrustManager) factory.getTrustManagers()[0];
            lines.add(line + "\t" + passes(() -> manager.checkServerTrusted(chain, "UNKNOWN"))
                + "\t" + passes(() -> manager.checkClientTrusted(chain, "EC")));
        }
        return lines;
    }

    static boolean passes(Check check) throws Exception {
        try {
            check.run();
            return true;
        } catch (CertificateException refused) {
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
