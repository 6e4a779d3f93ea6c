//! The names of points and their objects. A listing alone shows each point's time.

use types::TimestampMs;

use crate::proto::Point;

/// The folder of a generation's points.
pub const POINTS: &str = "points";
/// The folder of a generation's journals.
pub const JOURNALS: &str = "journals";
/// The folder of a generation's metadata snapshots.
pub const SNAPSHOTS: &str = "snapshots";
/// The folder with a second copy of each manifest of tiered records. No disk could replace such a manifest.
pub const SPARES: &str = "spares";

/// A point, as its name describes it. The points of one generation are ordered from the oldest to the latest.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PointName {
    /// The point's place in its generation. It keeps the order when a clock steps back.
    pub sequence: u64,
    /// A complete point has every record that was committed before this time.
    pub time: TimestampMs,
    /// Whether a leader has answered for every partition.
    pub is_complete: bool,
    /// The object's full name.
    pub name: String,
}

impl PointName {
    /// Names a point. `random` is a new name in the folder of the points.
    #[must_use]
    pub fn format(point: &Point, random: &str) -> String {
        let (folder, random) = random.rsplit_once('/').unwrap_or((POINTS, random));
        let state = if point.is_complete { "complete" } else { "incomplete" };
        format!("{folder}/{:013}_{}_{state}_{random}", point.sequence, point.time_ms)
    }

    /// `None` if the object isn't a point.
    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        let (_, file) = name.rsplit_once('/').filter(|_| kind_of(name) == Some(POINTS))?;
        let mut fields = file.split('_');
        Some(Self {
            sequence: fields.next()?.parse().ok()?,
            time: TimestampMs(fields.next()?.parse().ok()?),
            is_complete: fields.next()? == "complete",
            name: name.to_owned(),
        })
    }
}

/// The first part of `GENERATION/KIND/RANDOM`.
#[must_use]
pub fn generation_of(name: &str) -> &str {
    name.split_once('/').map_or(name, |(generation, _)| generation)
}

/// The second part of `GENERATION/KIND/RANDOM`. `None` for a name of another form.
#[must_use]
pub fn kind_of(name: &str) -> Option<&str> {
    let (kind, file) = name.split_once('/')?.1.split_once('/')?;
    (!file.contains('/')).then_some(kind)
}

/// The object that says which ancestors a generation has adopted.
#[must_use]
pub fn adoption_name(heir: &str) -> String {
    format!("{heir}/adoption")
}

/// The name of a manifest's second copy. `None` for another object.
#[must_use]
pub fn spare_name(name: &str) -> Option<String> {
    if bugs::is_planted(bugs::Bug::LostManifestStaysComplete) {
        return None;
    }
    let (generation, file) = name.split_once("/manifests/")?;
    Some(format!("{generation}/{SPARES}/{file}"))
}
