import java.util.Arrays;
import java.util.concurrent.atomic.AtomicLongArray;

/** Finds a partition that stands still although it has work, which the throughput of hundreds of others would hide. */
final class Progress {
    private final AtomicLongArray offered;
    private final AtomicLongArray done;
    private final long[] lastDone;
    private final double[] movedAt;

    Progress(AtomicLongArray offered, AtomicLongArray done) {
        this.offered = offered;
        this.done = done;
        lastDone = new long[done.length()];
        movedAt = new double[done.length()];
        Arrays.fill(movedAt, Clients.now());
    }

    /** The longest time in seconds for which a partition has had work, and has done none. One thread calls it every second. */
    double longestWait() {
        double now = Clients.now();
        for (int partition = 0; partition < movedAt.length; partition++) {
            long current = done.get(partition);
            if (current != lastDone[partition] || current >= offered.get(partition)) {
                lastDone[partition] = current;
                movedAt[partition] = now;
            }
        }
        return now - Arrays.stream(movedAt).min().orElseThrow();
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
