//! `cordon` and `resume` without a balancer, through `cordoned.log.dirs` (KIP-1066).

use admin::advice::completed;
use admin::balance::Job;
use admin::brokers::Brokers;
use admin::configs::{ConfigChange, ConfigResource, ResourceType, alter_configs, describe_each};
use anyhow::{Result, bail};

use super::arguments::JobOptions;
use super::run::Report;
use super::text;

const KEY: &str = "cordoned.log.dirs";

pub(super) async fn run(job: Job, id: i32, options: &JobOptions) -> Result<()> {
    let mut brokers = Brokers::reach(&options.connection).await?;
    let resource = ConfigResource::new(ResourceType::Broker, id.to_string());
    let entries = describe_each(&mut brokers, std::slice::from_ref(&resource))
        .await?
        .concat();
    let Some(entry) = entries.iter().find(|it| it.key == KEY && !it.read_only) else {
        bail!("this cluster has no cordons: all nodes must run Klamm, or at least Apache Kafka 4.3");
    };
    let is_in_file = entry.synonyms.iter().any(|it| it.source == "STATIC_BROKER_CONFIG");
    let change = match job {
        Job::Cordon(_) => ConfigChange::set(KEY, "*"),
        _ if is_in_file => ConfigChange::set(KEY, ""),
        _ => ConfigChange::delete(KEY),
    };
    if !options.dry_run {
        options.agree(job, &job.effect())?;
    }
    alter_configs(&mut brokers, &[(resource, vec![change])], options.dry_run).await?;
    let report = Report {
        broker: Some(id),
        dry_run: options.dry_run,
        done: !options.dry_run,
        drain: None,
        balance: None,
    };
    options
        .output
        .write(&report, |report| completed(&text::report(job, report)))
}
