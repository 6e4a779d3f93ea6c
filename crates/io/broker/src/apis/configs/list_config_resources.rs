//! ListConfigResources (74, KIP-1142): the resources that can have configurations. Version 0 is KIP-714's
//! ListClientMetricsResources.
//!
//! All topics and brokers are listed, even if all their values are defaults. Groups and client metrics are listed only
//! if they have configurations.

use std::collections::BTreeSet;
use std::sync::Arc;

use metadata::MetadataImage;
use metadata::proto::ConfigResourceType;
use types::ErrorCode;
use wire::messages::list_config_resources_response::ConfigResource;
use wire::messages::{ListConfigResourcesRequest, ListConfigResourcesResponse};
use wire::protocol::StrBytes;

use super::loggers::BROKER_LOGGER;
use crate::apis::controller_call::ApiError;
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::apis::listing::Listing;
use crate::context::{ApiRequest, BrokerContext};

/// Kafka's code for the topic resource type.
const TOPIC: i8 = ConfigResourceType::Topic as i8;
const BROKER: i8 = ConfigResourceType::Broker as i8;
const CLIENT_METRICS: i8 = ConfigResourceType::ClientMetrics as i8;
const GROUP: i8 = ConfigResourceType::Group as i8;
const ALL: [i8; 5] = [TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP];

const FIRST_VERSION_WITH_TYPES: i16 = 1;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = &request.header;
    let body: ListConfigResourcesRequest = decode(header, request.body.clone())?;
    let supported = match header.api_version {
        FIRST_VERSION_WITH_TYPES.. => ALL.as_slice(),
        _ => &[CLIENT_METRICS],
    };
    let response = ListConfigResourcesResponse::default();
    let Some(types) = wanted(&body.resource_types, supported) else {
        return respond(header, &response.with_error_code(ErrorCode::UnsupportedVersion.code()));
    };
    let image = broker.shared.image.load();
    let resources = types.into_iter().flat_map(|resource_type| {
        let resource = ConfigResource::default().with_resource_type(resource_type);
        names(&image, &request.client.listener, resource_type)
            .map(move |name| resource.clone().with_resource_name(name))
    });
    Listing::of(&broker, &request, resources)?.respond(|all| response.clone().with_config_resources(all))
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let _: ListConfigResourcesRequest = decode(&request.header, request.body.clone())?;
    let response = ListConfigResourcesResponse::default().with_error_code(refused.code.code());
    respond(&request.header, &response)
}

/// The requested types without duplicates, or all supported types if the request names none. `None` if a type isn't
/// supported.
fn wanted(asked: &[i8], supported: &[i8]) -> Option<BTreeSet<i8>> {
    let asked = if asked.is_empty() { supported } else { asked };
    let all_known = asked.iter().all(|resource_type| supported.contains(resource_type));
    all_known.then(|| asked.iter().copied().collect())
}

fn names<'a>(
    image: &'a MetadataImage,
    listener: &'a str,
    resource_type: i8,
) -> Box<dyn Iterator<Item = StrBytes> + 'a> {
    if resource_type == TOPIC {
        return Box::new(image.topics().map(|topic| text(topic.name.as_str())));
    }
    if matches!(resource_type, BROKER | BROKER_LOGGER) {
        let reachable = image
            .brokers()
            .filter(|broker| !broker.fenced && broker.listener(listener).is_some());
        return Box::new(reachable.map(|broker| text(&broker.id.to_string())));
    }
    let configs = image.configs().filter(|(_, configs)| !configs.is_empty());
    let wanted = configs.filter(move |(configured, _)| configured.resource_type() as i8 == resource_type);
    Box::new(wanted.map(|(configured, _)| text(&configured.name())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apis::fixture::LoneBroker;

    async fn listed(version: i16, types: &[i8]) -> (i16, Vec<(i8, String)>) {
        let lone = LoneBroker::with_topics(&["a", "b"]).await;
        let request = ListConfigResourcesRequest::default().with_resource_types(types.to_vec());
        let response = lone.ask(version, &request).await;
        let resources = response.config_resources.iter();
        let names = resources.map(|resource| (resource.resource_type, resource.resource_name.to_string()));
        (response.error_code, names.collect())
    }

    #[tokio::test]
    async fn topics_and_brokers_are_listed_whether_they_have_settings_or_not() {
        let owned = |names: &[(i8, &str)]| {
            let names = names
                .iter()
                .map(|(resource_type, name)| (*resource_type, (*name).to_owned()));
            (0, names.collect::<Vec<_>>())
        };
        assert_eq!(
            listed(1, &[BROKER, TOPIC, BROKER]).await,
            owned(&[(2, "a"), (2, "b"), (4, "1"), (4, "2")])
        );
        assert_eq!(listed(1, &[]).await.1.len(), 6);
        assert_eq!(listed(0, &[]).await, owned(&[]));
        assert_eq!(
            listed(1, &[TOPIC, 99]).await,
            (ErrorCode::UnsupportedVersion.code(), Vec::new())
        );
    }
}
