//! Reads from librdkafka's log what became of a consumer's last requests.
//!
//! librdkafka reports a close as successful even if the request to leave the group has timed out. Only its log, with
//! `debug=cgrp`, has the outcome. The tests with a mock broker fail if a new version changes these lines.

use std::time::Duration;

use history::Event;

/// The errors of a request that was sent and got no response. An error in a response starts with "Broker:".
const NO_RESPONSE: [&str; 2] = ["Local: Timed out", "Local: Broker transport failure"];
/// The errors of a commit that is being retried, or that found no coordinator.
const NOT_DELIVERED: [&str; 2] = ["Local: Operation in progress", "Local: Waiting for coordinator"];

/// What the log says about a consumer's last commit and its close.
#[derive(Debug, Clone, Default)]
pub(crate) struct CloseLog {
    stage: Stage,
    is_commit_unanswered: bool,
    /// The name of the request that leaves the group, while it has no response.
    unanswered_leave: Option<&'static str>,
    /// librdkafka's line about the first request that timed out during the close.
    first_timeout: Option<String>,
    /// Whether a request timed out behind a JoinGroup or SyncGroup. A broker answers a connection's requests in order,
    /// and may hold these two until the group's other members have joined.
    is_held_back: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Running,
    Closing,
    Ended,
}

impl CloseLog {
    pub(super) fn on_line(&mut self, facility: &str, line: &str) {
        let has_any = |errors: &[&str]| errors.iter().any(|error| line.contains(error));
        match (facility, self.stage) {
            ("COMMIT", _) if line.contains("returned: ") => {
                self.is_commit_unanswered = has_any(&NO_RESPONSE) || has_any(&NOT_DELIVERED);
            }
            ("COMMIT", _) if has_any(&["Committing offsets", "Deferring"]) => self.is_commit_unanswered = true,
            ("CLOSE", Stage::Running) => self.stage = Stage::Closing,
            ("LEAVE", Stage::Closing) => self.unanswered_leave = Some("request to leave the group"),
            ("LEAVEGROUP", Stage::Closing) => {
                let request = if line.contains("ConsumerGroupHeartbeat") {
                    "leaving ConsumerGroupHeartbeat"
                } else {
                    "LeaveGroup"
                };
                self.unanswered_leave = has_any(&NO_RESPONSE).then_some(request);
            }
            ("REQTMOUT", Stage::Closing) => {
                self.is_held_back |= has_any(&["blocking JoinGroupRequest", "blocking SyncGroupRequest"]);
                self.first_timeout.get_or_insert_with(|| line.to_owned());
            }
            ("CGRPTERM", Stage::Closing) if line.contains("sub-system terminated") => self.stage = Stage::Ended,
            _ => {}
        }
    }

    /// Whether the close is complete. The consumer then waits for no response.
    pub(super) fn has_ended(&self) -> bool {
        self.stage == Stage::Ended
    }

    /// The violations and notes for a close that has ended, or that has reached its time limit `within`.
    pub(super) fn events(&self, who: &str, within: Duration) -> impl Iterator<Item = Event> {
        let commit = self.is_commit_unanswered.then(|| Event::Stalled {
            what: format!("{who} got no response to its last OffsetCommit"),
        });
        let leave = self.unanswered_leave.map(|request| {
            let what = format!("{who} got no response to its {request}");
            if self.is_held_back {
                let text = format!("{what}, which waited behind its JoinGroup or SyncGroup");
                Event::Note { text }
            } else {
                Event::Stalled { what }
            }
        });
        let hang = (!self.has_ended() && commit.is_none() && leave.is_none()).then(|| self.hang(who, within));
        [commit, leave, hang].into_iter().flatten()
    }

    fn hang(&self, who: &str, within: Duration) -> Event {
        let hangs = format!("{who} hasn't closed within {} s", within.as_secs());
        match (self.stage, &self.first_timeout) {
            (Stage::Closing, None) => Event::Note {
                text: format!("{hangs}: it hangs in librdkafka, because none of its requests has timed out"),
            },
            (_, Some(timeout)) => Event::Stalled {
                what: format!("{hangs}, and a request got no response: {timeout}"),
            },
            (Stage::Running | Stage::Ended, None) => Event::Stalled {
                what: format!("{hangs}, and librdkafka's log doesn't show why"),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Line = (&'static str, &'static str);

    const CLOSE: Line = ("CLOSE", "Closing consumer");
    const END: Line = ("CGRPTERM", "Consumer group sub-system terminated (will enqueue reply)");
    const LEAVE: Line = ("LEAVE", "Group \"g\": leave (in state up)");
    const LEAVE_TIMEOUT: Line = ("LEAVEGROUP", "LeaveGroup response error in state up: Local: Timed out");
    const FETCH_TIMEOUT: Line = (
        "REQTMOUT",
        "Timed out FetchRequest in flight (after 10100ms, timeout #0)",
    );

    fn verdict(lines: &[Line]) -> Vec<&'static str> {
        let mut log = CloseLog::default();
        for (facility, line) in lines {
            log.on_line(facility, line);
        }
        let kind = |event| match event {
            Event::Stalled { .. } => "violation",
            _ => "note",
        };
        log.events("reader", Duration::ZERO).map(kind).collect()
    }

    #[test]
    fn a_hang_is_excused_only_if_the_log_shows_a_close_without_unanswered_requests() {
        assert_eq!(verdict(&[CLOSE]), ["note"]);
        assert_eq!(verdict(&[]), ["violation"]);
        assert_eq!(verdict(&[CLOSE, FETCH_TIMEOUT]), ["violation"]);
        assert_eq!(verdict(&[CLOSE, LEAVE]), ["violation"]);
        let deferred = ("COMMIT", "Deferring \"manual\" offset commit for 1 partition(s)");
        assert_eq!(verdict(&[deferred, CLOSE]), ["violation"]);
    }

    #[test]
    fn requests_that_were_lost_during_earlier_faults_violate_nothing() {
        let lost = ("COMMIT", "OffsetCommit: manual: returned: Local: Timed out");
        let refused = ("COMMIT", "OffsetCommit: manual: returned: Broker: Unknown member");
        assert_eq!(verdict(&[lost, LEAVE, LEAVE_TIMEOUT, refused, CLOSE, END]), [""; 0]);
        assert_eq!(verdict(&[FETCH_TIMEOUT, CLOSE]), ["note"]);
    }

    #[test]
    fn a_leave_that_times_out_behind_a_join_gets_only_a_note() {
        let held = (
            "REQTMOUT",
            "Timed out LeaveGroupRequest in flight (after 5004ms, timeout #0): possibly held back by preceeding \
             blocking JoinGroupRequest with timeout in 297000ms",
        );
        assert_eq!(verdict(&[CLOSE, LEAVE, held, LEAVE_TIMEOUT, END]), ["note"]);
        assert_eq!(verdict(&[CLOSE, LEAVE, LEAVE_TIMEOUT, END]), ["violation"]);
    }
}
