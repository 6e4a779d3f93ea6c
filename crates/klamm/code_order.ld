/*
 * Moves code that an idle node doesn't run to the end of the program. build.rs passes this script to the linker.
 *
 * The kernel maps a program in pieces of 64 KiB to 2 MiB. One function that runs makes its whole piece count as the node's memory.
 * A pattern that no longer matches costs only memory. `cargo xtask bench --only idle,tls-idle` shows the effect.
 */
SECTIONS {
  /* The exceptions from the next list: every start parses the command line and reads the settings. */
  .text.start : {
    *(.text.*augment_* .text.*ZN5admin11stop_signal* .text.*ZN5admin10file_limit* .text.*ZN5admin10text_files*)
    *(.text.*ZN6broker4apis5state*)
    *libkafka_tools-*:(.text.*ZN11kafka_tools4tool* .text.*8try_fold* .text.*ZN5bytes*)
  }
  .text.on_demand : {
    /* The operator's commands. */
    *librdkafka_sys-*:(.text .text.*) *liblibz_sys-*:(.text .text.*)
    *libkafka_tools-*:(.text.*) *libhistory-*:(.text.*) *libclap_complete-*:(.text.*) *libcomfy_table-*:(.text.*)
    *(.text.*ZN5admin* .text.*ZN8commands* .text.*ZN6verify* .text.*ZN5bench* .text.*ZN4wire6client*)
    *libadmin-*:(.text.*kafka_protocol*) *(.text.*serde_json* .text.*serde..private*)
    /* Requests of clients. */
    *(.text.*ZN6broker4apis*) *libbroker-*:(.text.*kafka_protocol*) *libzstd_sys-*:(.text .text.*)
    *libcoordinator-*:(.text.*) *libpartition-*:(.text.*) *librecords-*:(.text.*) *libtelemetry-*:(.text.*)
    /* Rare work: the metadata cache, patterns, encrypted keys, and sorting more than 20 items. */
    *libsled-*:(.text.*) *libregex_*:(.text.*) *libpkcs5-*:(.text.*) *(.text.*ZN5pkcs5* .text.*ZN3aes*)
    *(.text.*ZN4core5slice4sort6stable* .text.*ZN4core5slice4sort8unstable*)
  }
} INSERT AFTER .text;
