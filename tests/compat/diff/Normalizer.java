import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/** Replaces the ids, addresses and times in the responses of one run of a scenario by words that are the same for both clusters. */
final class Normalizer {
    private static final Pattern UUID = Pattern.compile("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|(?<=^uuid:).{22}$");
    private static final Pattern PATH = Pattern.compile("/[^ ,]*/[^ ,]*");
    private static final Pattern ADDRESS = Pattern.compile("127.0.0.1:\\d+");
    private static final Pattern TIME = Pattern.compile("\\b[12]\\d{12}\\b");
    private static final long HOUR_MS = 3_600_000;

    private final Pattern called;
    private final Set<Integer> nodes;
    private final Map<String, String> uuids = new HashMap<>();
    /** The producer ids that `let` has taken, with the names of their variables. */
    private final Map<Object, String> producers = new HashMap<>();

    /** @param called the value of $v. */
    Normalizer(String called, Set<Integer> nodes) {
        this.called = Pattern.compile(called + "\\b");
        this.nodes = nodes;
    }

    void nameProducer(Object id, String variable) {
        producers.put(id, variable);
    }

    /** Ids are numbered in the order of their first appearance. */
    String nameId(String id) {
        return uuids.computeIfAbsent(id, unknown -> "<id" + uuids.size() + ">");
    }

    Object normal(Object response) {
        return normal("", response);
    }

    private Object normal(String field, Object value) {
        if (value instanceof Map) {
            Map<String, Object> fields = new LinkedHashMap<>();
            Tree.map(value).forEach((name, item) -> fields.put(name, normal(name, item)));
            if (fields.containsKey("current_voters")) {
                // The leader of the quorum and the number of elections are random.
                fields.computeIfPresent("leader_id", (name, id) -> nodes.contains(((Long) id).intValue()) ? "<voter>" : id);
                fields.computeIfPresent("leader_epoch", (name, epoch) -> (Long) epoch > 0 ? "<epoch>" : epoch);
            }
            return fields;
        }
        if (value instanceof List) {
            List<Object> items = new ArrayList<>((List<?>) value);
            Map<Object, String> shapes = new IdentityHashMap<>();
            items.sort(Comparator.comparing(item -> item instanceof Map ? shapes.computeIfAbsent(item, Normalizer::shape) : ""));
            items.replaceAll(item -> normal(field, item));
            if (field.equals("mechanisms")) {
                // Kafka takes them out of a hash set.
                items.sort(Comparator.comparing(Object::toString));
            }
            return items;
        }
        if (value instanceof String) {
            if (field.equals("cluster_id")) {
                return "<cluster>";
            }
            if (field.equals("token_id") || field.equals("hmac")) {
                return "<" + ((String) value).length() + " characters>";
            }
            String words = UUID.matcher((String) value).replaceAll(id -> id.group().startsWith("AAAAAAAAAAAAAAAAAAAAA") ? id.group() : nameId(id.group()));
            words = called.matcher(words).replaceAll("v");
            words = PATH.matcher(words).replaceAll("<path>");
            words = ADDRESS.matcher(words).replaceAll("<address>");
            return TIME.matcher(words).replaceAll("<time>");
        }
        if (value instanceof Long) {
            long number = (Long) value;
            if (field.equals("usable_bytes") || field.equals("total_bytes")) {
                return number > 0 ? "<bytes>" : number;
            }
            if (field.equals("producer_id") && number >= 0 && number < 1_000_000) {
                return producers.containsKey(value) ? "<producer " + producers.get(value) + ">" : "<producer>";
            }
            if (field.equals("throttle_time_ms") && number > 0) {
                return "<wait>";
            }
            if (field.equals("session_lifetime_ms") && number > HOUR_MS) {
                return "<the rest of the credential's life>";
            }
            if (field.equals("port")) {
                return "<port>";
            }
            if (field.equals("controller_id") && number >= 0) {
                return "<controller>";
            }
            if (number > 1_000_000_000_000L && number < 2_500_000_000_000L && !(number >= 1_700_000_000_000L && number < 1_700_000_100_000L)) {
                return "<time>";
            }
        }
        return value;
    }

    private static String shape(Object item) {
        return UUID.matcher(Tree.show(item)).replaceAll("");
    }
}
