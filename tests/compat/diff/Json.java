import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** A tree as one line of JSON in ASCII, without blanks. Unlike the text form of {@link Tree}, it keeps every string and every type. */
final class Json {
    private final String text;
    private int at = 0;

    private Json(String text) {
        this.text = text;
    }

    static String write(Object tree) {
        StringBuilder out = new StringBuilder();
        write(tree, out);
        if (!java.util.Objects.equals(read(out.toString()), tree)) {
            throw new IllegalArgumentException("JSON doesn't keep the types of " + Tree.show(tree));
        }
        return out.toString();
    }

    private static void write(Object tree, StringBuilder out) {
        String comma = "";
        if (tree instanceof Map<?, ?> fields) {
            out.append('{');
            for (Map.Entry<?, ?> field : fields.entrySet()) {
                write(field.getKey(), out.append(comma));
                write(field.getValue(), out.append(':'));
                comma = ",";
            }
            out.append('}');
        } else if (tree instanceof List<?> items) {
            out.append('[');
            for (Object item : items) {
                write(item, out.append(comma));
                comma = ",";
            }
            out.append(']');
        } else if (tree instanceof String string) {
            out.append('"');
            for (char c : string.toCharArray()) {
                out.append(c < ' ' || c > '~' || c == '"' || c == '\\' ? String.format("\\u%04x", (int) c) : String.valueOf(c));
            }
            out.append('"');
        } else {
            out.append(tree);
        }
    }

    /** Reads only the output of {@link #write}. */
    static Object read(String text) {
        return new Json(text).value();
    }

    private Object value() {
        if (taken('{')) {
            Map<String, Object> fields = new LinkedHashMap<>();
            while (!taken('}')) {
                String name = (String) value();
                taken(':');
                fields.put(name, value());
                taken(',');
            }
            return fields;
        }
        if (taken('[')) {
            List<Object> items = new ArrayList<>();
            while (!taken(']')) {
                items.add(value());
                taken(',');
            }
            return items;
        }
        return taken('"') ? string() : word();
    }

    private String string() {
        StringBuilder string = new StringBuilder();
        while (!taken('"')) {
            if (taken('\\')) {
                string.append((char) Integer.parseInt(text, at + 1, at + 5, 16));
                at += 5;
            } else {
                string.append(text.charAt(at++));
            }
        }
        return string.toString();
    }

    private Object word() {
        int start = at;
        while (at < text.length() && ",]}".indexOf(text.charAt(at)) < 0) {
            at++;
        }
        String word = text.substring(start, at);
        return switch (word) {
            case "null" -> null;
            case "true", "false" -> Boolean.valueOf(word);
            case "NaN", "Infinity", "-Infinity" -> Double.valueOf(word);
            default -> word.contains(".") ? (Object) Double.valueOf(word) : (Object) Long.valueOf(word);
        };
    }

    private boolean taken(char wanted) {
        boolean found = text.charAt(at) == wanted;
        at += found ? 1 : 0;
        return found;
    }
}
