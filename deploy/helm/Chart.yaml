apiVersion: v2
name: klamm
description: A drop-in for Apache Kafka, with the common values of Bitnami's Kafka chart
# `cargo xtask package helm` sets both versions.
version: 0.0.0
appVersion: "0.0.0"
