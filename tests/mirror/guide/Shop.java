import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.apache.kafka.clients.producer.ProducerRecord;

/** The applications that move: producers of numbered orders, and the group `billing`, which reads them. */
final class Shop {
    private final AtomicInteger placed = new AtomicInteger();
    private final List<Integer> billed = new CopyOnWriteArrayList<>();

    /** A running client. */
    record Instance(AtomicBoolean runs, Thread thread) {
        static Instance repeat(Checks.Action round, Checks.Action close) {
            AtomicBoolean runs = new AtomicBoolean(true);
            return new Instance(runs, Checks.background(() -> {
                do round.run(); while (runs.get());
                close.run();
            }));
        }

        void stop() throws InterruptedException {
            runs.set(false);
            thread.join();
        }
    }

    int placed() {
        return placed.get();
    }

    /** Every order must be acknowledged. `linger.ms` sets the pace. */
    Instance producer(Cluster cluster) throws IOException {
        var producer = cluster.producer("linger.ms=50", "compression.type=lz4");
        return Instance.repeat(() -> {
            var sent = IntStream.generate(placed::getAndIncrement).limit(3)
                .mapToObj(order -> producer.send(new ProducerRecord<>("orders", "order-" + order, "" + order))).toList();
            for (var answer : sent) answer.get();
        }, producer::close);
    }

    Instance billing(Cluster cluster) throws IOException {
        var consumer = cluster.consumer("group.id=billing");
        consumer.subscribe(List.of("orders"));
        return Instance.repeat(() -> {
            var records = consumer.poll(Duration.ofMillis(100));
            records.forEach(record -> billed.add(Integer.valueOf(record.value())));
            if (!records.isEmpty()) consumer.commitSync();
        }, consumer::close);
    }

    void awaitMoreOrders() throws Exception {
        int goal = placed() + 50;
        Checks.await("order " + goal + " is placed", () -> placed() > goal);
    }

    void awaitMoreBills() throws Exception {
        int goal = placed() + 50;
        Checks.await("order " + goal + " is billed", () -> billed.contains(goal));
    }

    /** The topic has each order once, and the group has read each one once. The producers must have stopped. */
    void requireExact(Cluster cluster) throws Exception {
        List<Integer> all = IntStream.range(0, placed()).boxed().toList();
        Checks.same("orders", all, cluster.values("orders").stream().map(Integer::valueOf).sorted().toList());
        Checks.await("all orders are billed", () -> billed.size() >= all.size());
        Checks.same("bills", all, billed.stream().sorted().toList());
    }
}
