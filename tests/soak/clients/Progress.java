import java.time.Instant;
import java.util.Arrays;
import java.util.concurrent.atomic.AtomicLongArray;

/** Finds a partition that stands still although it has work, which the throughput of hundreds of others would hide. */
final class Progress {
    /** From this wait on, the log names the partition. */
    private static final double LOGGED_SECONDS = 20;

    private final String name;
    private final AtomicLongArray offered;
    private final AtomicLongArray done;
    private final long[] lastDone;
    private final double[] movedAt;

    Progress(String name, AtomicLongArray offered, AtomicLongArray done) {
        this.name = name;
        this.offered = offered;
        this.done = done;
        lastDone = new long[done.length()];
        movedAt = new double[done.length()];
        Arrays.fill(movedAt, Clients.now());
    }

    /** The longest time in seconds for which a partition has had work, and has done none. One thread calls it every second. */
    double longestWait() {
        double now = Clients.now();
        int slowest = 0;
        for (int partition = 0; partition < movedAt.length; partition++) {
            long current = done.get(partition);
            if (current != lastDone[partition] || current >= offered.get(partition)) {
                lastDone[partition] = current;
                movedAt[partition] = now;
            }
            if (movedAt[partition] < movedAt[slowest]) {
                slowest = partition;
            }
        }
        double wait = now - movedAt[slowest];
        if (wait >= LOGGED_SECONDS) {
            String line = "%s %s-%d has waited %.0f s at %d of %d%n";
            System.err.printf(line, Instant.now(), name, slowest, wait, done.get(slowest), offered.get(slowest));
        }
        return wait;
    }

    boolean isComplete() {
        for (int partition = 0; partition < done.length(); partition++) {
            if (done.get(partition) < offered.get(partition)) {
                return false;
            }
        }
        return true;
    }
}
