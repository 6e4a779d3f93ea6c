//! Whether this cluster's registry has the source's schemas, and can serve them (SCH-1).

use metadata::proto::change_mirror_request::Change;
use metadata::proto::{Mirror, MirrorFinding};
use metadata::schemas::{IGNORE_KEY, SCHEMAS_TOPIC, copies_schemas, has_registry};
use mirror::finding::{blocking, note, unchecked};
use mirror::{SourceMetadata, Standing};

use crate::Mirrors;
use crate::refusal::Refusal;
use crate::running::{Setup, change_mirror};
use crate::source::Source;

const REGISTRY: &str = "schema registry";

/// Whether the source's records may need its `_schemas`. `all` lists all its topics. A test copy has this cluster's ids.
pub(super) fn needs_schemas(source: &Source, all: &SourceMetadata) -> bool {
    all.topics.contains_key(SCHEMAS_TOPIC) && !source.settings.topics.excludes(SCHEMAS_TOPIC) && !source.is_test_copy()
}

/// Stores the result of [`needs_schemas`], so that an empty registry waits for the source's ids.
pub(super) async fn store_need(mirrors: &Mirrors, mirror: &Mirror, needs: bool) -> Result<(), Refusal> {
    let image = mirrors.image();
    if image.mirror(&mirror.name).is_some_and(|it| it.needs_schemas != needs) {
        change_mirror(mirrors, mirror, Change::NeedsSchemas(needs), None).await?;
    }
    Ok(())
}

/// The findings of a check or a stop. The copy of `_schemas` must have been compared with the source before.
pub(crate) async fn check_schemas(mirrors: &Mirrors, setup: &Setup) -> Result<Vec<MirrorFinding>, Refusal> {
    let (image, mirror) = (mirrors.image(), &setup.record.name);
    if !has_registry(&image) {
        return Ok(Vec::new());
    }
    if copies_schemas(&image, mirror) {
        return Ok(unserved(mirrors, &setup.source).await);
    }
    let mut all = setup.source.metadata(None).await?;
    all.topics.retain(|name, _| name == SCHEMAS_TOPIC);
    if !needs_schemas(&setup.source, &all) {
        return Ok(Vec::new());
    }
    // In a failback, the source's topic is a copy of this cluster's. Without an answer it counts as unrelated.
    let _ = setup.source.find_origins(&mut all, &image).await;
    let mut topics = all.topics.values().flatten();
    let is_related = topics.any(|topic| Standing::of(&image, mirror, SCHEMAS_TOPIC, topic) == Standing::Related);
    let subject = format!("topic {SCHEMAS_TOPIC}");
    let hint = "start it too. If you import its schemas, or no copied record needs them, add it to the mirror's topics.exclude";
    Ok(vec![if is_related {
        note(subject, "the source's new schemas aren't copied", hint)
    } else {
        blocking(
            subject,
            "the source's schemas aren't copied, so this cluster's registry can't decode its records",
            hint,
        )
    }])
}

async fn unserved(mirrors: &Mirrors, source: &Source) -> Vec<MirrorFinding> {
    let wanted = &source.settings.schemas;
    if wanted.excludes_all() {
        return Vec::new();
    }
    let hint =
        format!("delete it on the source permanently. To move without it, add its name to the mirror's {IGNORE_KEY}");
    match mirrors.registry.unserved().await {
        Ok(all) => {
            let all = all.into_iter().filter(|it| wanted.takes(&it.name));
            all.map(|it| blocking(format!("schemas {}", it.name), it.reason, &hint))
                .collect()
        }
        Err(why) => vec![unchecked(
            REGISTRY,
            // The registry's advice is for a topic of its own. This one gets its configuration from the source.
            why.to_string().split("; run ").next().unwrap_or_default(),
            format!("the mirror's setting {IGNORE_KEY}=.* skips this check"),
        )],
    }
}
