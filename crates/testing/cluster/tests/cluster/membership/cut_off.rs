//! Commands and the console, while one broker can't reach the active controller.

use std::net::TcpListener;

use cluster::{ClusterBuilder, ConsoleProcess, wait_until};
use tokio::runtime::Runtime;

/// Forwards connections to a port of this machine, until the runtime is dropped. Also returns its own port.
fn forward(to: u16) -> (Runtime, u16) {
    let runtime = Runtime::new().unwrap();
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let port = listener.local_addr().unwrap().port();
    runtime.spawn(async move {
        while let Ok((mut near, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut far = tokio::net::TcpStream::connect(("127.0.0.1", to)).await?;
                tokio::io::copy_bidirectional(&mut near, &mut far).await
            });
        }
    });
    (runtime, port)
}

#[test]
fn tools_name_a_cut_off_bootstrap_server_and_use_another_broker() {
    let mut cluster = ClusterBuilder::separate(1, 2).prepare_only().unwrap();
    let controller = cluster.nodes()[2].id();
    let (path, port) = forward(cluster.nodes()[2].ports().controller);
    let voters = format!("{controller}@127.0.0.1:{port}");
    cluster.nodes()[0]
        .set_property("controller.quorum.voters", &voters)
        .unwrap();
    // Broker 1 starts last. A controller that isn't active yet could give it the direct address.
    for id in [controller, 2, 1] {
        cluster.restart(id).unwrap();
        cluster.node(id).unwrap().wait_until_ready(60).unwrap();
    }
    let cut_off = cluster.nodes()[0].address();
    let console = ConsoleProcess::start(&cut_off, &[]).unwrap();
    let mut visitor = console.visitor();
    visitor.get("/").unwrap();

    drop(path);
    let problem = format!("reach the active controller, node {controller}");
    let shown = wait_until("the console to name broker 1", 30, || {
        let page = visitor.get("/")?.body;
        Ok((page.contains("Broker 1 is cut off") && page.contains(&problem)).then_some(()))
    });

    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let bootstrap = format!("{},{cut_off}", silent.local_addr().unwrap());
    let run = |line: &str| {
        let output = cluster
            .klamm(&Vec::from_iter(line.split(' ').chain(["-b", &bootstrap])))
            .unwrap();
        (
            output.status.success(),
            String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
        )
    };
    for line in [
        "topic create t -p 1 -r 1",
        "config alter topic t --config retention.ms=5000",
    ] {
        let (is_done, text) = run(line);
        assert!(is_done, "{line}: {text}");
    }
    std::thread::scope(|scope| {
        for (line, expected) in [
            ("cluster describe", "Partitions:  1 of 1 topics"),
            ("quorum describe", "1 of 1 voters are caught up"),
            ("cluster safe-to-stop 2", "t-0 would have 0 in-sync replicas"),
        ] {
            let (run, problem) = (&run, &problem);
            scope.spawn(move || {
                let (_, text) = run(line);
                assert!(text.contains(expected) && !text.contains("quorum recover"), "{text}");
                assert!(text.contains(&format!("broker 1 runs, but can't {problem}")), "{text}");
            });
        }
    });
    shown.unwrap();
}
