//! Logs new leaderships and ISR changes on this broker. Each kind of change gets one line per metadata update.
//!
//! A failed broker changes thousands of partitions at once, so a line names only the first few.

use types::BrokerId;

/// Maximum number of partitions that one log line names.
const NAMED: usize = 5;

/// Collects the leadership and ISR changes of one metadata update, so that they are logged together.
#[derive(Debug, Default)]
pub(super) struct RoleNews {
    led: Named,
    isr: Named,
}

#[derive(Debug, Default)]
struct Named {
    count: usize,
    first: Vec<String>,
}

impl Named {
    fn add(&mut self, text: impl FnOnce() -> String) {
        self.count += 1;
        if self.first.len() < NAMED {
            self.first.push(text());
        }
    }
}

impl RoleNews {
    /// Notes that this broker has become the partition's leader.
    pub(super) fn leads(&mut self, partition: impl FnOnce() -> String) {
        self.led.add(partition);
    }

    /// Notes a possible ISR change of a partition that this broker still leads. `before` and `isr` are the old and the
    /// new ISR.
    pub(super) fn keeps_leading(&mut self, partition: impl FnOnce() -> String, before: &[BrokerId], isr: &[BrokerId]) {
        if before != isr {
            self.isr
                .add(|| format!("{} from {} to {}", partition(), list(before), list(isr)));
        }
    }

    /// Logs one line for the new leaderships and one for the ISR changes, if there are any.
    pub(super) fn log(&self) {
        if self.led.count > 0 {
            tracing::info!(
                partition_count = self.led.count,
                examples = self.led.first.join(" "),
                "became leader of partitions"
            );
        }
        if self.isr.count > 0 {
            tracing::info!(
                partition_count = self.isr.count,
                examples = self.isr.first.join("; "),
                "in-sync replicas changed"
            );
        }
    }
}

fn list(brokers: &[BrokerId]) -> String {
    let ids: Vec<String> = brokers.iter().map(ToString::to_string).collect();
    ids.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_partitions_are_named_and_all_are_counted() {
        let mut news = RoleNews::default();
        let (all, two) = ([BrokerId(1), BrokerId(2), BrokerId(3)], [BrokerId(1), BrokerId(3)]);
        for index in 0..9 {
            news.keeps_leading(|| format!("a-{index}"), &all, &two);
            news.keeps_leading(|| format!("b-{index}"), &all, &all);
        }
        assert_eq!((news.isr.count, news.isr.first.len(), news.led.count), (9, NAMED, 0));
        assert_eq!(news.isr.first[0], "a-0 from 1,2,3 to 1,3");
    }
}
