//! `klamm container`: configures a node as the container images of Apache Kafka, Confluent and Bitnami do. The scripts
//! in `deploy/docker/root` call this command.

mod bitnami_names;
mod bitnami_security;
mod command;
mod data_directory;
mod escapes;
mod health;
mod image;
mod security;
mod single_node;
mod variables;
mod volumes;

pub(crate) use command::ContainerCommand;
pub(crate) use data_directory::without_image_mark;
