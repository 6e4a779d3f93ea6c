import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import java.util.zip.Deflater;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import org.apache.kafka.common.protocol.ApiKeys;

/**
 * The folder with Kafka's recorded answers. `api-versions.txt` has the versions that Kafka supports. Each file of scenarios has a file
 * `NAME.gz`, which `zcat` shows:
 * <pre>
 * kafka VERSION
 * scenario NAME HASH     the hash is from {@link Fingerprint}
 * run VERSION [again]    one run of the scenario. With `again`, Kafka's first responses varied, and these are of the second run
 * settings JSON          the keys and values that one step with `settings TYPE:NAME` has tried
 * answer JSON            one normalised response
 * </pre>
 */
final class Recordings {
    record Run(short version, boolean again, List<List<Settings.Setting>> settings, List<Object> answers) { }

    record Recorded(String name, String hash, List<Run> runs) { }

    private final Path folder;
    private final Path versions;
    private final String kafkaVersion;

    Recordings(Path folder, String kafkaVersion) {
        this.folder = folder;
        this.versions = folder.resolve("api-versions.txt");
        this.kafkaVersion = kafkaVersion;
    }

    /** Empty if there is no recording of this version of Kafka. */
    Map<ApiKeys, short[]> readVersions() throws IOException {
        Map<ApiKeys, short[]> ranges = new EnumMap<>(ApiKeys.class);
        List<String> lines = Files.exists(versions) ? Files.readAllLines(versions) : List.of();
        if (lines.indexOf("kafka " + kafkaVersion) == 0) {
            for (String line : lines.subList(1, lines.size())) {
                String[] words = line.split(" ");
                ranges.put(ApiKeys.valueOf(words[0]), new short[] {Short.parseShort(words[1]), Short.parseShort(words[2])});
            }
        }
        return ranges;
    }

    void writeVersions(Map<ApiKeys, short[]> ranges) throws IOException {
        StringBuilder text = new StringBuilder("kafka " + kafkaVersion + "\n");
        new EnumMap<>(ranges).forEach((api, range) -> text.append(api.name() + " " + range[0] + " " + range[1] + "\n"));
        Files.createDirectories(folder);
        Files.writeString(versions, text);
    }

    /** The recorded scenarios of a file of scenarios, in their order. */
    List<Recorded> read(Path scenarios) throws IOException {
        List<Recorded> recorded = new ArrayList<>();
        Run run = null;
        for (String line : text(file(scenarios)).lines().skip(1).toList()) {
            String[] parts = line.split(" ", 2);
            switch (parts[0]) {
                case "scenario" -> recorded.add(new Recorded(parts[1].split(" ")[0], parts[1].split(" ")[1], new ArrayList<>()));
                case "run" -> {
                    run = new Run(Short.parseShort(parts[1].split(" ")[0]), line.endsWith(" again"), new ArrayList<>(), new ArrayList<>());
                    recorded.get(recorded.size() - 1).runs().add(run);
                }
                case "settings" -> run.settings().add(settings(Json.read(parts[1])));
                case "answer" -> run.answers().add(Json.read(parts[1]));
                default -> throw new IOException(file(scenarios) + " has a line that begins with " + parts[0]);
            }
        }
        return recorded;
    }

    /** Leaves a file with the same text as it is, because another zlib may compress it to other bytes. */
    void write(Path scenarios, List<Recorded> recorded) throws IOException {
        StringBuilder text = new StringBuilder("kafka " + kafkaVersion + "\n");
        for (Recorded scenario : recorded) {
            text.append("scenario " + scenario.name() + " " + scenario.hash() + "\n");
            for (Run run : scenario.runs()) {
                text.append("run " + run.version() + (run.again() ? " again\n" : "\n"));
                run.settings().forEach(settings -> text.append("settings " + Json.write(tree(settings)) + "\n"));
                run.answers().forEach(answer -> text.append("answer " + Json.write(answer) + "\n"));
            }
        }
        if (!text(file(scenarios)).contentEquals(text)) {
            ByteArrayOutputStream bytes = new ByteArrayOutputStream();
            try (OutputStream out = new GZIPOutputStream(bytes) { { def.setLevel(Deflater.BEST_COMPRESSION); } }) {
                out.write(text.toString().getBytes(StandardCharsets.US_ASCII));
            }
            Files.write(file(scenarios), bytes.toByteArray());
        }
    }

    /** The recordings that belong to none of these files of scenarios. */
    List<Path> orphans(List<Path> scenarios) throws IOException {
        List<Path> wanted = scenarios.stream().map(this::file).toList();
        try (Stream<Path> files = Files.list(folder)) {
            return files.filter(file -> file.toString().endsWith(".gz") && !wanted.contains(file)).sorted().toList();
        }
    }

    private Path file(Path scenarios) {
        return folder.resolve(scenarios.getFileName().toString().replace(".txt", ".gz"));
    }

    private static String text(Path file) throws IOException {
        if (!Files.exists(file)) {
            return "";
        }
        try (InputStream in = new GZIPInputStream(Files.newInputStream(file))) {
            return new String(in.readAllBytes(), StandardCharsets.US_ASCII);
        }
    }

    private static Object tree(List<Settings.Setting> settings) {
        Map<String, List<String>> values = new LinkedHashMap<>();
        settings.forEach(setting -> values.computeIfAbsent(setting.key(), first -> new ArrayList<>()).add(setting.value()));
        return values;
    }

    private static List<Settings.Setting> settings(Object tree) {
        List<Settings.Setting> settings = new ArrayList<>();
        Tree.map(tree).forEach((key, values) -> ((List<?>) values).forEach(value -> settings.add(new Settings.Setting(key, (String) value))));
        return settings;
    }
}
