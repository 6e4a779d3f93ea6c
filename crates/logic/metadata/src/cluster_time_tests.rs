use super::*;

const RIGHT: i64 = 1_700_000_000_000;
const WEEK: i64 = 7 * 86_400_000;

/// Node 1. All clocks and results are given by their errors.
struct Node {
    time: ClusterTime,
    uptime_ms: i64,
}

impl Node {
    fn new() -> Self {
        Self {
            time: ClusterTime::new(BrokerId(1), TimestampMs(RIGHT)),
            uptime_ms: 0,
        }
    }

    fn hear(&mut self, node: i32, error: i64, agreed: Option<i64>) {
        let reading = Reading {
            at_ms: self.uptime_ms,
            origin: RIGHT + error,
            agreed: agreed.map(|error| RIGHT + error),
        };
        self.time.on_reading(BrokerId(node), reading);
    }

    /// Lets seconds pass in which the nodes from 1 on have these clocks. Returns the stored and the agreed time.
    fn after(&mut self, seconds: usize, errors: &[i64]) -> (i64, Option<i64>) {
        let mut last = (0, None);
        for _ in 0..seconds {
            self.uptime_ms += 1_000;
            for (node, error) in (1..).zip(errors) {
                self.hear(node, *error, None);
            }
            let right = RIGHT + self.uptime_ms;
            let WallTime { now, agreed } = self.time.decide(self.uptime_ms, TimestampMs(right + errors[0]));
            last = (
                now.0 - right,
                (agreed != WallTime::UNCOMPARED).then_some(agreed.0 - right),
            );
        }
        last
    }
}

#[test]
fn one_wrong_clock_is_outvoted_and_named() {
    for (count, error, wrong) in (2..=5).flat_map(|count| {
        [
            (count, WEEK, 0),
            (count, -WEEK, 0),
            (count, WEEK, 1),
            (count, -RIGHT, 1),
        ]
    }) {
        for is_from_boot in [false, count > 2] {
            let (mut node, mut errors) = (Node::new(), vec![0; count]);
            node.after(usize::from(!is_from_boot), &errors);
            errors[wrong] = error;
            for seconds in [1, 1_000] {
                assert_eq!(node.after(seconds, &errors), (0, Some(0)), "{errors:?}");
            }
            assert_eq!(node.time.differences(), [(BrokerId(wrong as i32 + 1), error)]);
            assert_eq!(node.after(1, &vec![0; count]), (0, Some(0)));
            assert_eq!(node.time.differences(), []);
        }
    }
}

#[test]
fn a_jump_is_noticed_at_the_next_reading() {
    let time = Node::new().time.verdict();
    assert!(time.time(5, TimestampMs(RIGHT + 6)).is_some());
    assert_eq!(time.time(5, TimestampMs(RIGHT + WEEK)), None);
}

#[test]
fn two_clocks_that_never_agreed_store_the_later_time_and_expire_by_the_earlier() {
    assert_eq!(Node::new().after(9, &[-WEEK, 0]), (0, Some(-WEEK)));
    let mut node = Node::new();
    assert_eq!(node.after(9, &[WEEK, 0]), (WEEK, Some(0)));
    assert_eq!(node.time.differences(), [(BrokerId(1), WEEK), (BrokerId(2), -WEEK)]);
}

#[test]
fn a_node_that_boots_with_a_wrong_clock_takes_the_time_that_its_only_peer_has_kept() {
    for error in [WEEK, -WEEK] {
        let mut node = Node::new();
        node.hear(2, 0, Some(0));
        assert_eq!(node.after(1, &[error]), (0, Some(0)));
    }
}

#[test]
fn a_node_needs_a_second_clock_unless_there_is_none() {
    let mut node = Node::new();
    assert_eq!(node.after(1_000, &[WEEK]), (WEEK, None));
    node.time.set_only_clock(true);
    assert_eq!(node.after(1, &[WEEK]), (WEEK, Some(WEEK)));
    assert_eq!(node.after(1, &[WEEK, 0]), (WEEK, Some(0)));
}

#[test]
fn an_isolated_node_or_minority_keeps_the_agreed_time() {
    let mut node = Node::new();
    node.after(1, &[0; 6]);
    assert_eq!(node.after(500, &[WEEK, WEEK]), (0, Some(0)));
    node.after(1, &[0; 6]);
    assert_eq!(node.after(1_000, &[WEEK]), (WEEK, Some(0)));
    assert_eq!(node.after(1, &[-WEEK]), (0, Some(0)));
}

#[test]
fn the_time_follows_a_jump_of_most_clocks() {
    let mut node = Node::new();
    node.after(1, &[0; 3]);
    assert_eq!(node.after(1, &[WEEK, WEEK]), (WEEK, Some(0)));
    assert_eq!(node.after(2, &[WEEK, WEEK]), (WEEK, Some(WEEK)));
    assert_eq!(node.after(1, &[0; 3]), (WEEK, Some(0)));
    assert_eq!(node.after(2, &[0; 3]), (0, Some(0)));
}

#[test]
fn the_last_reading_of_a_silent_node_confirms_no_later_jump() {
    let mut node = Node::new();
    node.after(1, &[0, 0, WEEK]);
    for seconds in [1, 5, 20, 1_000] {
        assert_eq!(node.after(seconds, &[WEEK, 0]).1, Some(0));
    }
}

#[test]
fn a_clock_at_the_limit_does_not_flap() {
    let mut node = Node::new();
    for (error, used) in [(1_999, 1_999), (2_001, 0), (1_999, 0), (900, 900)] {
        assert_eq!(node.after(1, &[error, 0, 0]), (used, Some(used)));
    }
}

/// A pause stops both clocks of a machine. Each node then sees the other's clock and agreed time jump.
#[test]
fn differing_agreed_times_are_a_doubt_until_most_clocks_show_one() {
    for (count, error) in [(2, WEEK), (2, -WEEK), (3, WEEK), (3, -WEEK), (2, 2_500)] {
        let mut node = Node::new();
        node.after(1, &vec![0; count]);
        node.after(20, &[0, 0]);
        for _ in 0..1_000 {
            node.hear(2, error, Some(error));
            assert_eq!(node.after(1, &[0]), (error.max(0), Some(error.min(0))));
        }
        node.hear(3, 0, None);
        assert_eq!(node.after(1, &[0]), (0, Some(0)));
    }
}

#[test]
fn a_paused_node_is_certain_again_after_its_clock_was_corrected() {
    let mut node = Node::new();
    node.after(1, &[-WEEK; 2]);
    for (own, agreed) in [(-WEEK, -WEEK), (0, -WEEK), (0, -WEEK), (0, -WEEK), (0, 0)] {
        node.hear(2, 0, Some(0));
        assert_eq!(node.after(1, &[own]), (0, Some(agreed)));
    }
}
