//! A printed command reaches the caller's cluster, in a shell whose chosen profile is another cluster.

use std::process::Command;

use cluster::{ClusterBuilder, TopicSpec, klamm_binary};

/// The command between backticks that has this word.
fn command_with<'a>(message: &'a str, word: &str) -> &'a str {
    let mut commands = message.split('`').filter(|it| it.starts_with("klamm "));
    commands.find(|it| it.contains(word)).expect(message)
}

#[test]
fn a_pasted_command_means_the_same_cluster_and_topic() {
    let [production, staging] = [(); 2].map(|()| ClusterBuilder::new(1).start().unwrap());
    let (home, address) = (tempfile::tempdir().unwrap(), staging.bootstrap());
    let shell = |line: &str| {
        let mut bash = Command::new("bash");
        bash.args(["-c", &format!("klamm() {{ \"$0\" \"$@\" 2>&1; }}; {line}")])
            .arg(klamm_binary().unwrap());
        bash.env_clear()
            .env("XDG_CONFIG_HOME", home.path())
            .current_dir(home.path());
        String::from_utf8(bash.output().unwrap().stdout).unwrap()
    };
    shell(&format!(
        "klamm profile create production -b {} --use",
        production.bootstrap()
    ));
    shell(&format!(
        "klamm profile create staging -b {address}; echo bootstrap.servers={address} > 'my file'"
    ));
    let orders = TopicSpec::new("orders", 1, 1);
    production.create_topic(&orders).unwrap();
    staging.create_topic(&orders).unwrap();
    for caller in [
        "klamm --profile staging".to_owned(),
        "klamm --command-config 'my file'".to_owned(),
        format!("KLAMM_BOOTSTRAP={address} klamm"),
    ] {
        let message = shell(&format!("{caller} topic delete orders --timeout=60s"));
        staging.create_topic(&orders).unwrap();
        let purged = shell(&format!(
            "cd klamm; {} --timeout=60s",
            command_with(&message, "--purge")
        ));
        for cluster in [&production, &staging] {
            let list = |more| {
                shell(&format!(
                    "klamm topic list {more} --timeout=60s -b {}",
                    cluster.bootstrap()
                ))
            };
            assert!(list("").contains("orders"), "{message}{purged}");
            assert!(!list("--deleted").contains("orders"), "{message}{purged}");
        }
    }

    let from_server = shell("KLAMM_PROFILE=staging klamm mirror pause absent --timeout=60s");
    assert_eq!(
        command_with(&from_server, "list"),
        format!("klamm mirror list -b {address} --profile staging")
    );

    let login =
        "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.username=a -X sasl.password=secret";
    let refusal = shell(&format!(
        "klamm consume orders --share --group='-a b' --from-beginning --profile '' -X bootstrap.servers={address} {login}"
    ));
    let end = format!("--execute -b {address} --profile= --command-config FILE -- '-a b'");
    assert!(command_with(&refusal, "reset-offsets").ends_with(&end), "{refusal}");

    let record = "see `klamm topic list`";
    shell(&format!("klamm produce orders '{record}' --timeout=60s"));
    assert!(shell("klamm consume orders --from-beginning -e --timeout=60s").contains(record));
}
