import java.util.Arrays;
import java.util.Locale;
import java.util.concurrent.atomic.LongAdder;

/** The bytes and the latencies of the streams since the last sample. */
final class Meter {
    final LongAdder written = new LongAdder();
    final LongAdder read = new LongAdder();
    final LongAdder replayed = new LongAdder();
    /** With more records in a sample, the latest ones count. */
    private final double[] latencies = new double[1 << 16];
    private int count;
    private double longest;
    private double since = Clients.now();

    synchronized void onAcknowledged(int bytes, double sentAt) {
        written.add(bytes);
        double latency = (Clients.now() - sentAt) * 1_000;
        latencies[count++ % latencies.length] = latency;
        longest = Math.max(longest, latency);
    }

    /** The rates in bytes a second, and the latencies in milliseconds if there were any. */
    synchronized String take() {
        double seconds = Clients.now() - since;
        since += seconds;
        String rates = String.format(Locale.ROOT, "seconds=%.3f written=%.0f read=%.0f replayed=%.0f",
            seconds, written.sumThenReset() / seconds, read.sumThenReset() / seconds, replayed.sumThenReset() / seconds);
        int kept = Math.min(count, latencies.length);
        count = 0;
        if (kept == 0) {
            return rates;
        }
        Arrays.sort(latencies, 0, kept);
        String all = String.format(Locale.ROOT, "%s median=%.1f p99=%.1f longest=%.1f",
            rates, latencies[kept / 2], latencies[kept * 99 / 100], longest);
        longest = 0;
        return all;
    }
}
