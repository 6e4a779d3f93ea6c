import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;

/** The code blocks of pages of the manual, by their headings. A story takes each one, so a page has no untested command. */
final class Guide {
    private static final Pattern HEADING_OR_BLOCK = Pattern.compile("(?ms)^(#+) (?:\\d\\. )?([^\\n]+)|^ *```(?:sh|properties)\\n(.*?)^ *```");
    private final Map<String, List<String>> blocks = new TreeMap<>();

    Guide(String... pages) throws IOException {
        for (String page : pages) read(page);
    }

    private void read(String page) throws IOException {
        String heading = "";
        var found = HEADING_OR_BLOCK.matcher(Files.readString(Checks.REPOSITORY.resolve(page)));
        while (found.find()) {
            if (found.group(1) != null) {
                heading = found.group(2);
            } else {
                blocks.computeIfAbsent(heading, key -> new ArrayList<>()).add(found.group(3));
            }
        }
    }

    /** Takes the next block below the heading. */
    String next(String heading) {
        Checks.require(blocks.containsKey(heading), "the page has no further block below '" + heading + "'");
        String block = blocks.get(heading).remove(0);
        blocks.values().removeIf(List::isEmpty);
        return block;
    }

    /** Takes the block that exports the example's addresses. The shell has the test's addresses in their place. */
    Shell shell(String heading, Map<String, String> variables) {
        next(heading).lines().forEach(line -> Checks.require(
            variables.containsKey(line.replaceFirst("^export (\\w+)=.*", "$1")), "the test has no value for: " + line));
        return new Shell(variables);
    }

    void requireAllTaken() {
        Checks.require(blocks.isEmpty(), "no test runs these blocks: " + blocks);
    }
}
