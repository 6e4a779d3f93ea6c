import java.util.List;

/** A program that copies topics from the source to the target. */
interface Copier {
    /** Starts to copy the topics that match, and doesn't wait for their records. */
    void start(String pattern) throws Exception;

    /** The name of the topic's copy. */
    String copyOf(String topic);

    /** Its processes beside the target's nodes. */
    List<ProcessHandle> processes();

    /** Returns a process that fetches from the topic, once another one is ready to take over. */
    ProcessHandle fetcher(String topic) throws Exception;

    void stop() throws Exception;
}
