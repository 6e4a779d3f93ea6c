//! Asks brokers which records of a topic haven't fitted its schemas. librdkafka hides these reasons from producers.

use std::cmp::Reverse;

use anyhow::Result;
use metadata::proto::MisfitsCall;
pub use metadata::proto::RecentMisfit;
use types::ErrorCode;
use wire::OwnCall as _;

use crate::brokers::Brokers;
use crate::error_advice::accepted;

/// The recent misfits of all brokers, the newest first, and the brokers that haven't answered.
pub async fn recent_misfits(brokers: &mut Brokers, topic: &str) -> Result<(Vec<RecentMisfit>, Vec<i32>)> {
    let request = MisfitsCall {
        topic: topic.to_owned(),
    }
    .request();
    let (mut misfits, mut silent) = (Vec::new(), Vec::new());
    for broker in brokers.ids() {
        let Ok(response) = brokers.call(broker, &request).await else {
            silent.push(broker);
            continue;
        };
        // A broker that doesn't know the topic yet has refused nothing.
        let unknown = i32::from(ErrorCode::UnknownTopicOrPartition.code());
        if let Some(reply) = MisfitsCall::reply_in(&response)?.filter(|reply| reply.error_code != unknown) {
            accepted(
                "listing refused records",
                i16::try_from(reply.error_code).unwrap_or(-1),
                None,
            )?;
            misfits.extend(reply.misfits);
        }
    }
    misfits.sort_by_key(|misfit: &RecentMisfit| Reverse(misfit.last_ms));
    Ok((misfits, silent))
}
