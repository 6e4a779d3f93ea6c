//! Generates the code for the package `klamm.metadata` in `proto/`, without protoc.

use std::error::Error;
use std::path::Path;

use protox::prost_reflect::prost_types::FileDescriptorSet;
use protox::prost_reflect::prost_types::field_descriptor_proto::Type;

fn main() -> Result<(), Box<dyn Error>> {
    // Read `CARGO_MANIFEST_DIR` at run time, not with `env!`. Checkouts with a common target directory share this
    // compiled build script, so `env!` could yield the path of another checkout.
    let protos = Path::new(&std::env::var_os("CARGO_MANIFEST_DIR").ok_or("CARGO_MANIFEST_DIR isn't set")?)
        .join("../../../proto");
    let files = [
        "metadata_records.proto",
        "controller.proto",
        "audit.proto",
        "balance.proto",
        "balancer.proto",
        "bucket.proto",
        "dry_run.proto",
        "erasure.proto",
        "events.proto",
        "group_activity.proto",
        "saved_offsets.proto",
        "kept_topics.proto",
        "mirror_changes.proto",
        "mirror_calls.proto",
        "misfits.proto",
        "policies.proto",
        "usage.proto",
        "user_groups.proto",
    ];
    for file in files {
        println!("cargo:rerun-if-changed={}", protos.join(file).display());
    }
    let mut descriptors = protox::compile(files, [&protos])?;
    keep_chunks_encoded(&mut descriptors).ok_or("MetadataChunk has no field `records`")?;
    // These messages hold secrets, so their `Debug` isn't derived. `record/secrets.rs` implements it by hand to hide
    // the secrets.
    let with_secrets = [
        "UserScramCredential",
        "Config",
        "ConfigAlteration",
        "MirrorSetting",
        "MetadataChunk",
    ]
    .map(|name| format!(".klamm.metadata.{name}"));
    prost_build::Config::new()
        .bytes(["."])
        .skip_debug(with_secrets)
        .compile_fds(descriptors)?;
    Ok(())
}

/// Gives `MetadataChunk.records` the type `bytes`, which has the same encoding as a message. So the controller passes
/// committed records on to each broker without decoding them, and a broker decodes them apart from its heartbeats.
fn keep_chunks_encoded(descriptors: &mut FileDescriptorSet) -> Option<()> {
    let mut messages = descriptors.file.iter_mut().flat_map(|file| &mut file.message_type);
    let chunk = messages.find(|message| message.name() == "MetadataChunk")?;
    let records = chunk.field.iter_mut().find(|field| field.name() == "records")?;
    records.set_type(Type::Bytes);
    records.type_name = None;
    Some(())
}
