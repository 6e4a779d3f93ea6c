import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/** Names and values of configurations, for requests that try one after the other. */
final class Settings {
    /** Values for every configuration: blanks, other notations, units, the limits of each type, lists with unusual entries. */
    private static final List<String> EDGES = List.of("", " ", "x", "-3", "-2", "-1", "0", "1", " 1 ", "+1", "1e3", "1.5", "1k", "5 min", "0x10",
        "32768", "2147483647", "2147483648", "-2147483648", "9223372036854775807", "9223372036854775808", "true", "FALSE", "yes",
        ",", "x,,y", "x,x", "delete,", " delete , compact ", "COMPACT", "0:1", "PT1H");
    private static final long PATIENCE_S = 60;
    /** Values for configurations that only change with a restart. */
    private static final List<String> FIXED = List.of("1");

    /** One configuration and one value for it. */
    record Setting(String key, String value) { }

    private final BlockingQueue<List<Setting>> described = new LinkedBlockingQueue<>();
    private final List<List<Setting>> taken = new ArrayList<>();

    /** Removes the settings of an earlier run. `recorded` are the settings that Kafka described in the recording of the next run. */
    void reset(List<List<Setting>> recorded) {
        described.clear();
        described.addAll(recorded);
        taken.clear();
    }

    /** The settings that this run has used. */
    List<List<Setting>> taken() {
        return List.copyOf(taken);
    }

    /** Stores the configurations that one cluster described, so that both clusters get the same requests. */
    List<Setting> put(Object answer) {
        List<Setting> settings = of(answer);
        described.add(settings);
        return settings;
    }

    List<Setting> take() throws IOException {
        try {
            List<Setting> settings = described.poll(PATIENCE_S, TimeUnit.SECONDS);
            if (settings == null) {
                throw new IOException("no configurations were described");
            }
            taken.add(settings);
            return settings;
        } catch (InterruptedException stopped) {
            throw new IOException(stopped);
        }
    }

    /** The described configurations in a fixed order, each with its own value, half and double of it, and the extreme values. */
    private static List<Setting> of(Object described) {
        TreeMap<String, List<String>> found = new TreeMap<>();
        for (Object config : (List<?>) Tree.at(described, "results.0.configs")) {
            String key = (String) Tree.at(config, "name");
            String now = (String) Tree.at(config, "value");
            List<String> values = new ArrayList<>(Boolean.TRUE.equals(Tree.at(config, "read_only")) ? FIXED : EDGES);
            // The clusters have different addresses.
            if (values.size() > 1 && now != null && !now.contains("://")) {
                values.add(now);
                if (now.matches("[1-9]\\d{0,8}")) {
                    long number = Long.parseLong(now);
                    values.addAll(List.of("" + number / 2, "" + (number / 2 - 1), "" + number * 2, "" + (number * 2 + 1)));
                }
            }
            found.put(key, values);
        }
        return pairs(found);
    }

    static List<Setting> named(String... keys) {
        TreeMap<String, List<String>> found = new TreeMap<>();
        for (String key : keys) {
            found.put(key, EDGES);
        }
        return pairs(found);
    }

    private static List<Setting> pairs(TreeMap<String, List<String>> found) {
        List<Setting> settings = new ArrayList<>();
        found.forEach((key, values) -> values.stream().distinct().forEach(value -> settings.add(new Setting(key, value))));
        return settings;
    }
}
