//! Decides which of Kafka's images the configuration was written for. docs/reference/image.md states the rule.
//!
//! Compose files often keep variables of an image that they used before. The original images ignore those, so no single
//! variable decides here.

use config::broker_keys::broker_key;

use super::bitnami_names::{is_bitnamis, is_shared};
use super::variables::{NodeVariables, key_of};

/// Bitnami's image doesn't read the second variable, and the other images need both.
const APACHES_PAIR: [&str; 2] = ["KAFKA_PROCESS_ROLES", "KAFKA_CONTROLLER_LISTENER_NAMES"];

/// An image that Klamm's image stands in for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Image {
    /// Apache's image, and Confluent's, which reads the same variables.
    #[default]
    Apache,
    Bitnami,
}

impl Image {
    /// The image that reads this variable. `None` if both do, or neither.
    fn reading(name: &str) -> Option<Self> {
        if is_bitnamis(name) {
            return Some(Self::Bitnami);
        }
        let is_apaches = key_of(name).is_some_and(|key| !key.starts_with("klamm.")) && !is_shared(name);
        is_apaches.then_some(Self::Apache)
    }

    fn name(self) -> &'static str {
        match self {
            Self::Apache => "the images of Apache and Confluent",
            Self::Bitnami => "Bitnami's image",
        }
    }
}

impl NodeVariables {
    /// Sets `image`, and removes the variables that only the other image reads.
    pub(super) fn choose_image(&mut self) {
        let (image, reason) = self.meant_image();
        self.image = image;
        self.notes
            .push(format!("Reading the settings like {}: {reason}.", image.name()));
        self.variables.retain(|name, value| {
            let is_others = Image::reading(name).is_some_and(|reader| reader != image);
            if is_others && !value.is_empty() {
                self.ignored.push(name.clone());
            }
            !is_others
        });
        if !self.ignored.is_empty() {
            let names = self.ignored.join(", ");
            self.notes
                .push(format!("warning: ignored, as in {}: {names}", image.name()));
        }
    }

    fn meant_image(&self) -> (Image, String) {
        if let Some(image) = self.mounts.file_image {
            return (image, "server.properties is mounted at that path".to_owned());
        }
        let given = || {
            let filled = self.variables.iter().filter(|(_, value)| !value.is_empty());
            filled.map(|(name, _)| name.as_str())
        };
        if APACHES_PAIR.iter().all(|needed| given().any(|name| name == *needed)) {
            return (Image::Apache, format!("{} are set", APACHES_PAIR.join(" and ")));
        }
        let only_for = |image| given().filter(move |name| Image::reading(name) == Some(image));
        let bitnamis = only_for(Image::Bitnami).count();
        let apaches = only_for(Image::Apache).filter(|name| is_setting(name)).count();
        let image = if bitnamis > apaches {
            Image::Bitnami
        } else {
            Image::Apache
        };
        let reason = format!("{bitnamis} variables are only for Bitnami's image, and {apaches} only for the others");
        (image, reason)
    }
}

/// Whether the variable configures a broker. Others begin with `KAFKA_`, too, such as those that Kubernetes sets for a
/// service with the name `kafka`.
fn is_setting(name: &str) -> bool {
    name.starts_with("KAFKA_SSL_") || key_of(name).is_some_and(|key| broker_key(&key).is_some())
}
