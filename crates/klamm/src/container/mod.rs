//! `klamm container`: configures a node as the images of Apache Kafka, Confluent and Bitnami do. The scripts in
//! `deploy/docker/root` call it.

mod command;
mod variables;

pub(crate) use command::ContainerCommand;
pub(crate) use variables::without_image_mark;
