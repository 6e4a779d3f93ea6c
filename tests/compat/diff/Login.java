import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.util.Map;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.NameCallback;
import javax.security.auth.callback.PasswordCallback;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.security.scram.ScramExtensionsCallback;
import org.apache.kafka.common.security.scram.internals.ScramFormatter;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;
import org.apache.kafka.common.security.scram.internals.ScramSaslClient;

/** The SASL exchanges that a scenario doesn't spell out. */
final class Login {
    private Login() { }

    /** Logs in as one of the users of properties.sh. */
    static void plain(Node node, String user) throws IOException {
        node.call(ApiKeys.SASL_HANDSHAKE, (short) 1, Map.of("mechanism", "PLAIN"));
        Object answer = node.call(ApiKeys.SASL_AUTHENTICATE, (short) 2, Map.of("auth_bytes", "\0" + user + "\0" + user + "-secret"));
        if (!succeeded(answer)) {
            throw new IllegalStateException(user + " can't log in: " + Tree.show(answer));
        }
    }

    /**
     * Sends the messages of Kafka's SCRAM client for `{mechanism, user, password, token}`, and returns the last response. The client
     * checks the server's signature, which is random and so left out.
     */
    static Object scram(Node node, short version, Map<String, Object> login) throws IOException {
        ScramSaslClient client = scramClient(login);
        byte[] message = client.evaluateChallenge(new byte[0]);
        while (true) {
            Object answer = node.call(ApiKeys.SASL_AUTHENTICATE, version, Map.of("auth_bytes", new String(message, StandardCharsets.UTF_8)));
            if (!succeeded(answer)) {
                return answer;
            }
            message = client.evaluateChallenge(Tree.map(answer).remove("auth_bytes").toString().getBytes(StandardCharsets.ISO_8859_1));
            if (client.isComplete()) {
                return answer;
            }
        }
    }

    /** The salted password for the salt `salt` and 4096 iterations. */
    static byte[] salted(String mechanism, String password) {
        try {
            return new ScramFormatter(ScramMechanism.forMechanismName(mechanism))
                .saltedPassword(password, "salt".getBytes(StandardCharsets.UTF_8), 4096);
        } catch (GeneralSecurityException missing) {
            throw new IllegalStateException(missing);
        }
    }

    private static ScramSaslClient scramClient(Map<String, Object> login) {
        try {
            return new ScramSaslClient(ScramMechanism.forMechanismName(login.get("mechanism").toString()), callbacks -> {
                for (Callback callback : callbacks) {
                    if (callback instanceof NameCallback name) {
                        name.setName(login.get("user").toString());
                    } else if (callback instanceof PasswordCallback password) {
                        password.setPassword(login.get("password").toString().toCharArray());
                    } else if (callback instanceof ScramExtensionsCallback extensions && login.containsKey("token")) {
                        extensions.extensions(Map.of("tokenauth", "true"));
                    }
                }
            });
        } catch (GeneralSecurityException missing) {
            throw new IllegalStateException(missing);
        }
    }

    private static boolean succeeded(Object answer) {
        return Long.valueOf(0).equals(Tree.at(answer, "error_code"));
    }
}
