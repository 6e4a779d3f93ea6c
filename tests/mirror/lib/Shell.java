import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Map;

/** Runs commands in bash with these variables, and keeps their output in commands.log. */
record Shell(Map<String, String> variables) {
    record Result(int code, String output) {}

    Result attempt(String script, String input) throws Exception {
        ProcessBuilder builder = new ProcessBuilder("bash", "-euo", "pipefail", "-c", script).redirectErrorStream(true);
        builder.environment().putAll(variables);
        Process process = builder.start();
        try (var stream = process.getOutputStream()) {
            stream.write(input.getBytes());
        }
        String output = new String(process.getInputStream().readAllBytes());
        Files.writeString(Path.of("commands.log"), "$ %s%n%s%n".formatted(script.strip(), output),
            StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        return new Result(process.waitFor(), output);
    }

    boolean succeeds(String script) throws Exception {
        return attempt(script, "").code == 0;
    }

    String run(String script) throws Exception {
        return run(script, "");
    }

    String run(String script, String input) throws Exception {
        Result result = attempt(script, input);
        Checks.require(result.code == 0, script + "\n" + result);
        return result.output;
    }

    /** The command must fail, and say this. */
    void refused(String script, String reason) throws Exception {
        Result result = attempt(script, "");
        Checks.require(result.code != 0 && result.output.contains(reason), script + " must fail with '" + reason + "'\n" + result);
    }
}
