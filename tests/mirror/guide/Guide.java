import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/** The code blocks of docs/migration.md, by their headings. A story takes each one, so the page has no untested command. */
final class Guide {
    private static final Pattern HEADING_OR_BLOCK = Pattern.compile("(?ms)^(#+) (?:\\d\\. )?([^\\n]+)|^ *```(?:sh|properties)\\n(.*?)^ *```");
    private final Map<String, List<String>> blocks = new TreeMap<>();

    /** Reads the chapters whose titles match. */
    Guide(Predicate<String> chapters) throws IOException {
        String chapter = "", heading = "";
        var found = HEADING_OR_BLOCK.matcher(Files.readString(Checks.REPOSITORY.resolve("docs/migration.md")));
        while (found.find()) {
            if (found.group(1) != null) {
                heading = found.group(2);
                if (found.group(1).equals("##")) chapter = heading;
            } else if (chapters.test(chapter)) {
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
