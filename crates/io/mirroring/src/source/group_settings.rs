//! Asks a source for the settings of its groups (Kafka 4.0 and later), and for those of a broker.

use std::collections::BTreeMap;

use client::{checked, configs_request};
use metadata::ConfigMap;
use metadata::proto::ConfigResourceType;
use mirror::{GROUP_DEFAULTS, GroupSettings};
use types::{BrokerId, ErrorCode};
use wire::messages::describe_configs_response::DescribeConfigsResult;
use wire::messages::{ConsumerGroupDescribeRequest, DescribeConfigsRequest, ListConfigResourcesRequest};

use super::Source;
use super::group_list::{GroupKind, Listed};
use crate::refusal::Refusal;

/// The groups in one DescribeConfigs request.
const GROUPS_AT_ONCE: usize = 500;
/// Kafka's number for a config that is set on the group itself.
const GROUP_CONFIG: i8 = 8;

impl Source {
    /// The settings of the groups that `takes` accepts. The `known` groups count even if the source has deleted them.
    pub(crate) async fn group_settings(
        &self,
        known: &[String],
        takes: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<GroupSettings, Refusal> {
        let ((_, address), mut found) = (self.reachable_broker().await?, GroupSettings::default());
        // This version came in the same release as the settings of groups.
        if self.version_of::<ConsumerGroupDescribeRequest>(&address).await? < Some(1) {
            return Ok(found);
        }
        let mut ids: Vec<String> = Vec::new();
        if self.version_of::<ListConfigResourcesRequest>(&address).await? >= Some(1) {
            let request =
                ListConfigResourcesRequest::default().with_resource_types(vec![ConfigResourceType::Group as i8]);
            let response = self.call(&address, &request, i16::MAX).await?;
            found.is_listed = checked(response.error_code).is_ok();
            ids.extend(
                response
                    .config_resources
                    .iter()
                    .map(|resource| resource.resource_name.to_string()),
            );
        }
        if !found.is_listed {
            ids.extend(self.group_kinds(takes).await?.into_keys());
            ids.extend_from_slice(known);
            ids.sort_unstable();
            ids.dedup();
        }
        ids.retain(|id| !id.is_empty() && takes(id));
        for ids in ids.chunks(GROUPS_AT_ONCE) {
            let names = Vec::from_iter(ids.iter().map(String::as_str));
            let request = configs_request(ConfigResourceType::Group as i8, &names, None);
            let results = self.call(&address, &request, i16::MAX).await?.results;
            let results: BTreeMap<_, _> = results
                .iter()
                .map(|result| (result.resource_name.as_str(), result))
                .collect();
            for id in ids {
                found.groups.insert(
                    id.clone(),
                    configs_in(results.get(id.as_str()).copied(), Some(GROUP_CONFIG)),
                );
            }
        }
        let denied = Err(ErrorCode::GroupAuthorizationFailed);
        if found.groups.values().any(|configs| *configs == denied) {
            let kinds = self.group_kinds(takes).await?;
            found.share_groups = kinds
                .into_iter()
                .filter_map(|(id, kind)| (kind == GroupKind::Share).then_some(id))
                .collect();
        }
        Ok(found)
    }

    async fn group_kinds(&self, takes: &(dyn Fn(&str) -> bool + Sync)) -> Result<Listed, Refusal> {
        let list = self.list_groups(takes, false).await?;
        match list.findings.first() {
            Some(finding) => Err(Refusal::new(ErrorCode::NetworkException, &finding.text)),
            None => Ok(list.coordinators.into_values().flatten().collect()),
        }
    }

    /// The values that one broker has for [`GROUP_DEFAULTS`].
    pub(crate) async fn group_defaults(&self) -> Result<ConfigMap, Refusal> {
        let (id, address) = self.reachable_broker().await?;
        let name = id.to_string();
        let request = configs_request(ConfigResourceType::Broker as i8, &[&name], Some(&GROUP_DEFAULTS));
        let results = self.call(&address, &request, i16::MAX).await?.results;
        configs_in(results.first(), None)
            .map_err(|code| Refusal::new(code, format!("the source answers {}", code.name())))
    }

    async fn reachable_broker(&self) -> Result<(BrokerId, String), Refusal> {
        let mut last = Refusal::new(ErrorCode::NetworkException, "the source names no broker");
        for (id, address) in self.metadata(Some(&[])).await?.brokers {
            match self.version_of::<DescribeConfigsRequest>(&address).await {
                Ok(_) => return Ok((id, address)),
                Err(refusal) => last = refusal,
            }
        }
        Err(last)
    }
}

fn configs_in(result: Option<&DescribeConfigsResult>, origin: Option<i8>) -> Result<ConfigMap, ErrorCode> {
    let result = result.ok_or(ErrorCode::UnknownServerError)?;
    checked(result.error_code)?;
    let configs = result
        .configs
        .iter()
        .filter(|config| origin.is_none_or(|origin| origin == config.config_source));
    Ok(configs
        .filter_map(|config| Some((config.name.to_string(), config.value.as_ref()?.to_string())))
        .collect())
}
