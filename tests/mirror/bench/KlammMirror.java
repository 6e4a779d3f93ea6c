import java.util.List;

/** `klamm mirror` with its defaults. */
record KlammMirror(Cluster source, Klamm target) implements Copier {
    void command(String arguments) throws Exception {
        new Shell(target.variables).run("klamm mirror " + arguments);
    }

    @Override
    public void start(String pattern) throws Exception {
        command("create bench --from " + source.servers);
        command("start bench --topics '" + pattern + "'");
    }

    @Override
    public String copyOf(String topic) {
        return topic;
    }

    @Override
    public List<ProcessHandle> processes() {
        return List.of();
    }

    @Override
    public ProcessHandle fetcher(String topic) throws Exception {
        target.cluster.awaitInSync(topic);
        return target.node(target.cluster.describe(topic).get(0).leader().id());
    }

    @Override
    public void stop() throws Exception {
        command("stop bench --force --yes");
        command("delete bench");
    }
}
