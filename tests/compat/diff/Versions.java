import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import org.apache.kafka.common.protocol.ApiKeys;

/** The versions of each API that both clusters support. */
final class Versions {
    private final Map<ApiKeys, Short> oldest = new EnumMap<>(ApiKeys.class);
    private final Map<ApiKeys, Short> newest = new EnumMap<>(ApiKeys.class);

    /** Both maps have the oldest and the newest version from ApiVersions. */
    Versions(Map<ApiKeys, short[]> kafka, Map<ApiKeys, short[]> klamm) {
        kafka.forEach((api, range) -> {
            if (klamm.containsKey(api)) {
                // ApiVersions lists Produce from version 0 for old clients, but brokers only support it from version 3.
                oldest.put(api, (short) Math.max(Math.max(range[0], klamm.get(api)[0]), api.oldestVersion()));
                newest.put(api, (short) Math.min(range[1], klamm.get(api)[1]));
            }
        });
    }

    Set<ApiKeys> apis() {
        return newest.keySet();
    }

    /** Whether both clusters support the scenario's subject and each API that it sends in the newest version. */
    boolean supports(Scenario scenario) {
        return (scenario.subject() == null || newest.containsKey(scenario.subject()))
            && scenario.steps().stream().allMatch(step -> step.awaits() || step.version() >= 0 || newest.containsKey(step.api()));
    }

    /** The scenario runs once for each of these versions. */
    List<Short> of(Scenario scenario) {
        ApiKeys subject = scenario.subject();
        return subject == null ? List.of((short) 0)
            : IntStream.rangeClosed(oldest.get(subject), newest.get(subject)).mapToObj(version -> (short) version).toList();
    }

    /** The version of a request in the run for `version` of the scenario's subject. */
    short of(Scenario.Step step, Scenario scenario, short version) {
        return step.version() >= 0 ? step.version() : step.api() == scenario.subject() ? version : newest.get(step.api());
    }
}
