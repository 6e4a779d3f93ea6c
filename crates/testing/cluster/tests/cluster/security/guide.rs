//! Runs the settings and commands of the two pages that secure a cluster as they are written, on top of
//! `deploy/server.properties`. Only hosts, ports and directories are replaced.

use std::collections::BTreeMap;
use std::fs::{self, File};

use anyhow::ensure;
use cluster::{Cluster, ClusterBuilder, wait_until};
use processes::free_ports;
use tempfile::TempDir;
use tls::Authority;

use crate::pages::{blocks, lines, read_page, shell, steps};

const NEW_CLUSTER: &str = "secure-a-new-cluster";
const SHIPPED: &str = include_str!("../../../../../../deploy/server.properties");
const SECONDS: u64 = 60;

/// Three nodes, and the operator's shell.
struct Reader {
    cluster: Cluster,
    /// The operator's directory. It also stands for `/etc/klamm`.
    folder: TempDir,
    /// The real port for each node and port of the page.
    ports: BTreeMap<(i32, u16), u16>,
    /// The `export` lines so far.
    exports: String,
}

#[test]
fn a_new_cluster_starts_with_the_lines_of_the_guide() {
    let mut reader = Reader::new();
    let page = read_page(NEW_CLUSTER);
    reader.write_files(&page);
    reader.start();
    reader.run_commands(&page);
    reader.run("klamm topic create orders --partitions 1");
}

#[test]
#[ignore = "too slow for every commit; `.ci/run release processes` runs it"]
fn an_open_cluster_is_closed_by_the_steps_of_the_guide() {
    let mut reader = Reader::new();
    reader.start();
    // The admin's file is on the other page. The nodes' lines there aren't for this cluster.
    let other_page = read_page(NEW_CLUSTER);
    let files = blocks(&other_page, "properties");
    reader.write_client_file(files.last().unwrap());
    let page = read_page("secure-a-running-cluster");
    let steps = steps(&page);
    assert_eq!(steps.len(), 7, "an introduction and six steps");
    for (number, step) in steps.into_iter().enumerate() {
        reader.write_files(step);
        if step.contains(". **Roll") {
            reader.roll();
        }
        reader.run_commands(step);
        if number == 0 {
            reader.run("klamm topic create orders other --partitions 1");
        }
    }
    let admin = fs::read_to_string(reader.folder.path().join("admin.properties")).unwrap();
    let app = admin.replace("admin", "app").replace("ADMIN", "APP");
    fs::write(reader.folder.path().join("app.properties"), app).unwrap();
    reader.run("klamm produce orders paid --command-config app.properties");
    let read = reader.run("klamm consume orders -g billing --from-beginning -n 1 --command-config app.properties");
    assert_eq!(read, "paid\n");
    reader.run("klamm produce other no --command-config app.properties 2>&1 | grep -i authoriz");
}

impl Reader {
    fn new() -> Self {
        let cluster = ClusterBuilder::new(3).prepare_only().unwrap();
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::new("guide").unwrap();
        let keystore = authority.issue("node", &["127.0.0.1"]).unwrap();
        fs::write(folder.path().join("node.pem"), keystore).unwrap();
        fs::write(folder.path().join("ca.pem"), authority.certificate_pem()).unwrap();
        let mut ports = BTreeMap::new();
        for (node, more) in cluster.nodes().iter().zip(free_ports(12).unwrap().chunks(4)) {
            let own = node.ports();
            let real = [own.client, own.controller, more[0], more[1], more[2], own.http, more[3]];
            let written = [9092, 9093, 9094, 9095, 9096, 9644, 9680].map(|port| (node.id(), port));
            ports.extend(written.into_iter().zip(real));
        }
        let reader = Self {
            cluster,
            folder,
            ports,
            exports: String::new(),
        };
        for node in reader.cluster.nodes() {
            let text = reader.for_node(SHIPPED, node.id());
            let text = text.replace("/var/lib/klamm", node.log_dir().to_str().unwrap());
            // The second line only saves time.
            let own = format!("node.id={}\noffsets.topic.num.partitions=1", node.id());
            fs::write(node.properties_path(), text.replace("node.id=1", &own)).unwrap();
        }
        reader
    }

    /// Replaces the page's hosts, ports and directory.
    fn localized(&self, text: &str) -> String {
        let text = text.replace("/etc/klamm", self.folder.path().to_str().unwrap());
        self.ports.iter().fold(text, |text, ((id, written), real)| {
            text.replace(
                &format!("kafka-{id}.example.org:{written}"),
                &format!("127.0.0.1:{real}"),
            )
        })
    }

    /// Puts the node's own host into its listeners.
    fn for_node(&self, text: &str, id: i32) -> String {
        let host = format!("kafka-{id}.example.org");
        let text = text
            .replace("://kafka-1.example.org:", "://:")
            .replace("://:", &format!("://{host}:"))
            .replace("=127.0.0.1:", &format!("={host}:"));
        self.localized(&text)
    }

    /// Appends each block of properties to the nodes' files, unless it is the admin's file.
    fn write_files(&self, text: &str) {
        for block in blocks(text, "properties") {
            if block.contains("# admin.properties") {
                self.write_client_file(block);
                continue;
            }
            for node in self.cluster.nodes() {
                let before = fs::read_to_string(node.properties_path()).unwrap();
                fs::write(node.properties_path(), before + &self.for_node(block, node.id())).unwrap();
            }
        }
    }

    fn write_client_file(&self, block: &str) {
        fs::write(self.folder.path().join("admin.properties"), self.localized(block)).unwrap();
    }

    fn run_commands(&mut self, text: &str) {
        for line in lines(text, "sh") {
            if line.starts_with("export ") {
                self.exports += &format!("{}\n", self.localized(line));
            } else {
                self.run(line);
            }
        }
    }

    /// Repeats a command until it succeeds, and returns its output. The password of `app` is `APP-PASSWORD`.
    fn run(&self, line: &str) -> String {
        let user = line.strip_prefix("klamm user create ").unwrap_or_default();
        let password = format!("{}-PASSWORD", user.split(' ').next().unwrap().to_uppercase());
        let input = self.folder.path().join("input");
        fs::write(&input, password).unwrap();
        let script = format!("{}{}", self.exports, self.localized(line));
        let succeeded = wait_until(line, SECONDS, || {
            let mut command = shell(self.folder.path(), &script, 30);
            let output = command.stdin(File::open(&input)?).output()?;
            ensure!(output.status.success(), "{output:?}");
            Ok(Some(String::from_utf8(output.stdout)?))
        });
        succeeded.unwrap_or_else(|error| panic!("{error:#}\n{}", self.cluster.log_tails()))
    }

    fn start(&mut self) {
        self.cluster.start_all().unwrap();
        self.wait_until_ready();
    }

    fn roll(&mut self) {
        for id in 1..=3 {
            self.run(&format!("klamm cluster safe-to-stop {id}"));
            self.cluster.terminate(id).unwrap();
            self.cluster.restart(id).unwrap();
            self.wait_until_ready();
        }
        self.run("klamm cluster describe");
    }

    fn wait_until_ready(&self) {
        for node in self.cluster.nodes() {
            let ready = node.wait_until_ready(SECONDS);
            let log = node.log();
            assert!(ready.is_ok() && !log.contains("ssl.client.auth"), "{ready:?}\n{log}");
        }
    }
}
