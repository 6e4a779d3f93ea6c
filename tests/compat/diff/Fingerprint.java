import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Collectors;

/** The hash of the inputs that decide Kafka's recorded answers to a scenario. Comment lines and line numbers aren't part of it. */
final class Fingerprint {
    /** The classes that turn a step into requests, and a response into a recorded tree. */
    private static final List<String> SOURCES = List.of("Batches", "Codec", "Login", "Normalizer", "Settings", "TransactionBytes", "Variants");

    private final String shared;

    /** @param properties the nodes' settings, with words in place of ports and folders. */
    Fingerprint(String kafkaVersion, Path properties, Path sources) throws IOException {
        StringBuilder text = new StringBuilder(kafkaVersion).append('\n').append(withoutComments(properties, "#"));
        for (String name : SOURCES) {
            text.append(withoutComments(sources.resolve(name + ".java"), "//", "/*", "* ", "*/"));
        }
        shared = hash(text);
    }

    /** Covers each request after the expansion of definitions, with the version in which it is sent. */
    String of(Scenario scenario, Versions common) {
        StringBuilder text = new StringBuilder(shared);
        for (short version : common.of(scenario)) {
            text.append("\nrun ").append(version);
            for (Scenario.Step step : scenario.steps()) {
                String request = step.awaits() ? "await" : step.api() + "@" + common.of(step, scenario, version) + " " + step.body();
                text.append('\n').append(step.node()).append(' ').append(request).append(' ').append(step.words());
            }
        }
        return hash(text);
    }

    private static String withoutComments(Path file, String... marks) throws IOException {
        return Files.readAllLines(file).stream().map(String::strip)
            .filter(line -> !line.isEmpty() && List.of(marks).stream().noneMatch(line::startsWith)).collect(Collectors.joining("\n", "", "\n"));
    }

    private static String hash(CharSequence text) {
        try {
            return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(text.toString().getBytes(StandardCharsets.UTF_8)), 0, 16);
        } catch (NoSuchAlgorithmException missing) {
            throw new IllegalStateException(missing);
        }
    }
}
