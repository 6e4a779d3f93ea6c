//! `klamm container`: configures a node as the container images of Apache Kafka, Confluent and Bitnami do. The scripts
//! in `deploy/docker/root` call this command.

mod bitnami_security;
mod command;
mod security;
mod variables;

pub(crate) use command::ContainerCommand;
pub(crate) use variables::without_image_mark;
