import java.util.*;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.admin.StreamsGroupMemberAssignment.TaskIds;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.config.ConfigResource;

/**
 * `StreamsProtocol SERVERS APPLICATION FOLDER GUARANTEE`: runs the word count of {@link Streams} with `group.protocol=streams` and one
 * standby for each task with state. Each check needs the state that the one before it has left. QUICK omits the slowest.
 */
public final class StreamsProtocol {
    /** The group's settings. The times are the shortest that the nodes of cluster.sh allow. */
    private static final Map<String, String> SETTINGS = Map.of(
        "streams.num.standby.replicas", "1",
        "streams.session.timeout.ms", "6000",
        "streams.heartbeat.interval.ms", "200",
        "streams.initial.rebalance.delay.ms", "0",
        "streams.assignment.interval.ms", "0");

    private final Streams story;

    private StreamsProtocol(String[] arguments) {
        story = new Streams(arguments, "streams");
    }

    public static void main(String[] arguments) throws Exception {
        Clients.connect(arguments[0]);
        var checks = new StreamsProtocol(arguments);
        String name = "group.protocol=streams, " + arguments[3] + ": ";
        Clients.check(name + "words are counted", checks::counted);
        Clients.check(name + "the broker has created the internal topics", checks.story::internalTopics);
        Clients.check(name + "a second instance takes half of the tasks, and standbys of the others", checks::shared);
        Clients.check(name + "both instances know where each word is counted, and answer queries for it", checks::queried);
        Clients.check(name + "one is closed while lines flow, all counts are exact", checks::closed);
        if (System.getenv().getOrDefault("QUICK", "").isEmpty()) {
            Clients.check(name + "the application changes to the classic protocol and back, all counts are exact", checks::migrated);
            Clients.check(name + "one is killed while lines flow, nothing is lost", checks::killed);
        }
        Clients.check(name + "the group is empty after the last one has closed, and can be deleted", checks::deleted);
        Clients.end();
    }

    private void counted() throws Exception {
        var changes = SETTINGS.entrySet().stream()
            .map(entry -> new AlterConfigOp(new ConfigEntry(entry.getKey(), entry.getValue()), AlterConfigOp.OpType.SET)).toList();
        var group = new ConfigResource(ConfigResource.Type.GROUP, story.application);
        Clients.get(Clients.admin.incrementalAlterConfigs(Map.of(group, changes)).all());
        story.counted();
    }

    private void shared() throws Exception {
        story.second = story.start("second");
        balanced(story.first, story.second);
        story.writeDuring(() -> { });
        story.settled(story.first, story.second);
        story.exact();
    }

    private void queried() throws Exception {
        Set<String> owners = new TreeSet<>();
        for (String word : Streams.WORDS) {
            long count = story.counts.get(word);
            String answer = agreed(word, Set.of("first [second] " + count, "second [first] " + count), story.first, story.second);
            owners.add(answer.split(" ")[0]);
        }
        Clients.expect(Set.of("first", "second"), owners);
    }

    private void closed() throws Exception {
        story.writeDuring(story.first::terminate);
        Clients.expect(true, story.first.said("closed true"));
        story.settled(story.second);
        story.exact();
        for (String word : Streams.WORDS) {
            agreed(word, Set.of("second [] " + story.counts.get(word)), story.second);
        }
    }

    private void migrated() throws Exception {
        for (String protocol : List.of("classic", "streams")) {
            story.second.terminate();
            awaitEmpty();
            story.protocol = protocol;
            story.second = story.start("second");
            story.writeDuring(() -> { });
            story.settled(story.second);
            story.exact();
        }
    }

    private void killed() throws Exception {
        story.third = story.start("third");
        balanced(story.second, story.third);
        story.writeDuring(story.second::kill);
        story.settled(story.third);
        if (story.isExactlyOnce()) {
            story.exact();
        } else {
            story.noneLost();
        }
    }

    private void deleted() throws Exception {
        Objects.requireNonNullElse(story.third, story.second).terminate();
        awaitEmpty();
        Clients.get(Clients.admin.deleteStreamsGroups(List.of(story.application)).all());
        Clients.expect(Map.of(), Clients.get(Clients.admin.listConsumerGroupOffsets(story.application).partitionsToOffsetAndMetadata()));
    }

    private void awaitEmpty() throws Exception {
        var empty = new ListGroupsOptions().inGroupStates(Set.of(GroupState.EMPTY));
        Streams.until("the group is empty", () ->
            Clients.get(Clients.admin.listGroups(empty).all()).stream().anyMatch(group -> group.groupId().equals(story.application)));
    }

    /** Waits until all instances give the same answer to a query for the word, and that is one of `allowed`. */
    private static String agreed(String word, Set<String> allowed, Instance... instances) throws Exception {
        Set<String> answers = new TreeSet<>();
        try {
            Streams.until("the query for " + word + " gives one of " + allowed, () -> {
                answers.clear();
                for (Instance instance : instances) {
                    answers.add(instance.query(word));
                }
                return answers.size() == 1 && allowed.containsAll(answers);
            });
        } catch (AssertionError late) {
            throw new AssertionError(late.getMessage() + "; found " + answers, late);
        }
        return answers.iterator().next();
    }

    /** Waits until each of the two instances runs half of the tasks, and every task with state has a standby. */
    private void balanced(Instance one, Instance other) throws Exception {
        AtomicReference<StreamsGroupDescription> last = new AtomicReference<>();
        try {
            Streams.until("the tasks are shared", () -> {
                Streams.alive(one, other);
                var group = group();
                last.set(group);
                return group.groupState() == GroupState.STABLE
                    && shares(group, StreamsGroupMemberAssignment::activeTasks).equals(List.of(Streams.PARTITIONS, Streams.PARTITIONS))
                    && shares(group, StreamsGroupMemberAssignment::standbyTasks).stream().reduce(0, Integer::sum) == Streams.PARTITIONS
                    && one.said("state RUNNING") && other.said("state RUNNING");
            });
        } catch (AssertionError late) {
            throw new AssertionError(late.getMessage() + "; the group is " + last, late);
        }
    }

    /** The number of each member's tasks in one role. */
    private static List<Integer> shares(StreamsGroupDescription group, Function<StreamsGroupMemberAssignment, List<TaskIds>> role) {
        return group.members().stream()
            .map(member -> role.apply(member.assignment()).stream().mapToInt(tasks -> tasks.partitions().size()).sum()).toList();
    }

    private StreamsGroupDescription group() throws Exception {
        return Clients.get(Clients.admin.describeStreamsGroups(List.of(story.application)).all()).get(story.application);
    }
}
