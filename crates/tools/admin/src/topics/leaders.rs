//! Waits for the elections after a rescue or an undelete.

use std::time::Duration;

use anyhow::Result;
use tokio::time::{Instant, sleep};

use crate::brokers::Brokers;

const POLL: Duration = Duration::from_millis(50);

/// Whether all partitions of these topics get a leader within the timeout.
pub async fn wait_for_leaders(brokers: &mut Brokers, names: &[&str]) -> Result<bool> {
    let deadline = Instant::now() + brokers.timeout();
    loop {
        let topics = brokers.refresh(Some(names)).await?.topics;
        let are_led = topics
            .iter()
            .all(|topic| topic.error_code == 0 && topic.partitions.iter().all(|it| it.leader_id.0 >= 0));
        if are_led || Instant::now() >= deadline {
            return Ok(are_led);
        }
        sleep(POLL).await;
    }
}
