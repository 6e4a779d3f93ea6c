//! Checks the permissions of a client whose request a broker forwards, as Kafka's `ControllerApis` do. The controller
//! uses its own `super.users`, and the ACLs at the end of the log. So a broker's file or its outdated ACLs don't decide
//! for the cluster.
//!
//! A request without an origin isn't checked. It is a broker's own. Only a node can send it.

use core::net::IpAddr;
use std::fmt;

use access::{
    Action, Groups, NAME_BYTES_MAX, Operation, Principal, Requester, Resource, ResourceType, StandardAuthorizer,
};
use types::{ErrorCode, TopicId};

use super::requests::request_name;
use super::{ApiError, ControlContext, ControlDefaults, Decision, decide_one};
use crate::image::{ConfigResource, MetadataImage};
use crate::proto::control_request::Request;
use crate::proto::control_response::Response;
use crate::proto::{
    AlterConfigsItem, AlterConfigsResult, AuditRecord, ConfigResourceType, ControlRequest, CreatePartitionsResult,
    CreateTopicResult, DeleteTopicItem, DeleteTopicResult, Origin, TokenGroups,
};
use crate::record::uuid_from;

type Decided = Result<Decision<Response>, ApiError>;

/// An action that the controller has denied. It is displayed as one line in the form of Kafka's audit log.
#[derive(Debug, Clone, PartialEq)]
pub struct Denial {
    line: String,
    /// For the audit trail.
    pub record: AuditRecord,
}

impl fmt::Display for Denial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.line.chars().try_for_each(|letter| match letter.is_control() {
            true => write!(f, "{}", letter.escape_default()),
            false => write!(f, "{letter}"),
        })
    }
}

/// The permissions of one client.
struct Permissions<'a> {
    authorizer: &'a StandardAuthorizer,
    image: &'a MetadataImage,
    principal: Principal,
    token_groups: Groups,
    host: IpAddr,
    origin: &'a Origin,
    request: &'static str,
    first_denial: Option<Denial>,
}

/// Decides a request, without the parts for which its client has no permission.
pub(super) fn decide_authorized(
    image: &MetadataImage,
    request: &ControlRequest,
    context: &mut ControlContext<'_>,
) -> (Decided, Option<Denial>) {
    let (Some(origin), Some(kind)) = (&request.origin, &request.request) else {
        return (decide_one(image, request, context), None);
    };
    let defaults = context.defaults;
    let Some(authorizer) = &defaults.authorizer else {
        if matches!(kind, Request::CreateAcls(_) | Request::DeleteAcls(_)) {
            let message = "No Authorizer is configured on the controller.";
            return (Err(ApiError::new(ErrorCode::SecurityDisabled, message)), None);
        }
        return (decide_one(image, request, context), None);
    };
    match Permissions::new(authorizer, image, origin, request_name(kind)) {
        Ok(mut permissions) => (permissions.decide(kind, context), permissions.first_denial),
        Err(error) => (Err(error), None),
    }
}

/// Checks that a client may add or remove a voter. Returns the denial for the log, too.
pub fn authorize_voter_change(
    image: &MetadataImage,
    origin: &Origin,
    defaults: &ControlDefaults,
) -> (Result<(), ApiError>, Option<Denial>) {
    let authorizer = defaults.authorizer.as_ref();
    match authorizer.map(|authorizer| Permissions::new(authorizer, image, origin, "ChangeVoters")) {
        Some(Ok(mut permissions)) => (
            permissions.check(Operation::Alter, Resource::CLUSTER),
            permissions.first_denial,
        ),
        Some(Err(error)) => (Err(error), None),
        None => (Ok(()), None),
    }
}

impl<'a> Permissions<'a> {
    fn new(
        authorizer: &'a StandardAuthorizer,
        image: &'a MetadataImage,
        origin: &'a Origin,
        request: &'static str,
    ) -> Result<Self, ApiError> {
        let malformed = |_| ApiError::new(ErrorCode::InvalidRequest, "the client's address is malformed");
        Ok(Self {
            authorizer,
            image,
            principal: Principal {
                name: origin.user.clone(),
            },
            token_groups: TokenGroups::read(origin.token_groups.as_ref()),
            host: origin.host.parse().map_err(malformed)?,
            origin,
            request,
            first_denial: None,
        })
    }

    fn decide(&mut self, request: &Request, context: &mut ControlContext<'_>) -> Decided {
        let mut permitted = request.clone();
        let refusals = self.filter(&mut permitted)?;
        let decision = decide_one(self.image, &permitted.into(), context)?;
        Ok(decision.map(|response| with_refusals(request, response, refusals)))
    }

    /// Removes the entries that the client may not change. Returns one element for each entry of the original request.
    ///
    /// # Errors
    /// The whole request is denied.
    fn filter(&mut self, request: &mut Request) -> Result<Refusals, ApiError> {
        let whole = match request {
            Request::CreateTopics(request) => {
                let may_create_all = self.allows(Operation::Create, Resource::CLUSTER);
                return Ok(retain(&mut request.topics, |item| match may_create_all {
                    true => Ok(()),
                    false => self.check(Operation::Create, Resource::topic(&item.name)),
                }));
            }
            Request::DeleteTopics(request) => return Ok(retain(&mut request.topics, |item| self.check_deletion(item))),
            Request::CreatePartitions(request) => {
                return Ok(retain(&mut request.topics, |item| {
                    self.check(Operation::Alter, Resource::topic(&item.name))
                }));
            }
            Request::AlterConfigs(request) => {
                return Ok(retain(&mut request.resources, |item| self.check_config(item)));
            }
            Request::PurgeTopic(_) if self.allows(Operation::Delete, Resource::CLUSTER) => Ok(()),
            Request::PurgeTopic(request) => {
                let name = self
                    .image
                    .name_to_purge(TopicId(uuid_from(&request.topic_id).unwrap_or_default()));
                name.map_or(Ok(()), |name| self.check(Operation::Delete, Resource::topic(name)))
            }
            Request::Erase(request) => self.check(Operation::Delete, Resource::topic(&request.topic)),
            Request::ChangeErasures(change) => self.check(Operation::Delete, Resource::topic(&change.topic)),
            Request::Balance(call) if call.is_read_only() => self.check(Operation::Describe, Resource::CLUSTER),
            Request::AlterClientQuotas(_) => self.check(Operation::AlterConfigs, Resource::CLUSTER),
            Request::CreateToken(token) if token.owner != self.principal.name => {
                let (resource_type, name) = (ResourceType::User, &format!("User:{}", token.owner));
                self.check(Operation::CreateTokens, Resource { resource_type, name })
            }
            // A user may create its own tokens. The decision checks who may renew or expire a token.
            Request::CreateToken(_) | Request::RenewToken(_) | Request::ExpireToken(_) => Ok(()),
            _ => self.check(Operation::Alter, Resource::CLUSTER),
        };
        whole.map(|()| Refusals::new())
    }

    /// A client that may describe a topic, but not delete it, learns whether the topic exists.
    fn check_deletion(&mut self, item: &DeleteTopicItem) -> Result<(), ApiError> {
        if self.allows(Operation::Delete, Resource::CLUSTER) {
            return Ok(());
        }
        let image = self.image;
        let topic = if item.name.is_empty() {
            let id = uuid_from(&item.topic_id).ok();
            id.and_then(|id| image.topic_by_id(TopicId(id)))
        } else {
            self.check(Operation::Describe, Resource::topic(&item.name))?;
            image.topic(&item.name)
        };
        topic.map_or(Ok(()), |topic| {
            self.check(Operation::Delete, Resource::topic(topic.name.as_str()))
        })
    }

    fn check_config(&mut self, item: &AlterConfigsItem) -> Result<(), ApiError> {
        let resource = match item.resource_type() {
            ConfigResourceType::Topic => Resource::topic(&item.resource_name),
            ConfigResourceType::Group => Resource::group(&item.resource_name),
            _ => Resource::CLUSTER,
        };
        self.check(Operation::AlterConfigs, resource)?;
        match resource.resource_type {
            ResourceType::Group => self.check_dead_letters(item),
            _ => Ok(()),
        }
    }

    /// Brokers write dead letters without a client. So the client that chooses their topic must be able to write to it, or
    /// to open it for them.
    fn check_dead_letters(&mut self, item: &AlterConfigsItem) -> Result<(), ApiError> {
        const KEY: &str = "errors.deadletterqueue.topic.name";
        let group = ConfigResource::Group(item.resource_name.clone());
        let present = self.image.config(&group).get(KEY);
        let named = item.alterations.iter().find(|it| it.key == KEY);
        let named = named.and_then(|it| it.value.as_ref()).filter(|it| Some(*it) != present);
        let name = named.map_or("", |name| name.trim());
        if name.is_empty() || self.allows(Operation::AlterConfigs, Resource::topic(name)) {
            return Ok(());
        }
        let message = format!("Topic authorization failed. {KEY} needs Write or AlterConfigs on that topic.");
        self.check(Operation::Write, Resource::topic(name))
            .map_err(|error| ApiError::new(error.code, message))
    }

    fn verdict(&self, operation: Operation, resource: Resource<'_>) -> access::Verdict<'a> {
        let requester = Requester {
            principal: &self.principal,
            token_groups: &self.token_groups,
            host: self.host,
        };
        let action = Action { operation, resource };
        self.authorizer.decide(self.image.acls(), requester, action)
    }

    fn allows(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.verdict(operation, resource).is_allowed()
    }

    fn check(&mut self, operation: Operation, resource: Resource<'_>) -> Result<(), ApiError> {
        let verdict = self.verdict(operation, resource);
        if verdict.is_allowed() {
            return Ok(());
        }
        let Resource { resource_type, name } = resource;
        self.first_denial.get_or_insert_with(|| Denial {
            record: AuditRecord::of_denial(self.request, Action { operation, resource }).by(self.origin),
            line: format!(
                "Principal = User:{:.NAME_BYTES_MAX$} is Denied operation = {} from host = {} on resource = \
                 {resource_type:?}:LITERAL:{name:.NAME_BYTES_MAX$} for a forwarded request based on rule {verdict}",
                self.principal.name,
                operation.name(),
                self.host.to_canonical(),
            ),
        });
        let code = match resource_type {
            ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
            ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
            ResourceType::User => ErrorCode::DelegationTokenAuthorizationFailed,
            _ => ErrorCode::ClusterAuthorizationFailed,
        };
        let message = format!("{resource_type} authorization failed. The controller's ACLs and super.users deny it.");
        Err(ApiError::new(code, message))
    }
}

/// For each entry of a request, why it was removed.
type Refusals = Vec<Option<ApiError>>;

fn retain<T>(items: &mut Vec<T>, mut check: impl FnMut(&T) -> Result<(), ApiError>) -> Refusals {
    let mut refusals = Refusals::new();
    items.retain(|item| {
        let refusal = check(item).err();
        let is_permitted = refusal.is_none();
        refusals.push(refusal);
        is_permitted
    });
    refusals
}

/// Adds the results of the removed entries to a response.
fn with_refusals(request: &Request, mut response: Response, refusals: Refusals) -> Response {
    match (request, &mut response) {
        (Request::CreateTopics(asked), Response::CreateTopics(answer)) => {
            merge(
                &asked.topics,
                refusals,
                &mut answer.topics,
                |item, error_code, error_message| CreateTopicResult {
                    name: item.name.clone(),
                    error_code,
                    error_message,
                    ..CreateTopicResult::default()
                },
            );
        }
        (Request::DeleteTopics(asked), Response::DeleteTopics(answer)) => {
            merge(
                &asked.topics,
                refusals,
                &mut answer.topics,
                |item, error_code, error_message| DeleteTopicResult {
                    name: item.name.clone(),
                    topic_id: item.topic_id.clone(),
                    error_code,
                    error_message,
                },
            );
        }
        (Request::CreatePartitions(asked), Response::CreatePartitions(answer)) => {
            merge(
                &asked.topics,
                refusals,
                &mut answer.topics,
                |item, error_code, error_message| CreatePartitionsResult {
                    name: item.name.clone(),
                    error_code,
                    error_message,
                },
            );
        }
        (Request::AlterConfigs(asked), Response::AlterConfigs(answer)) => {
            merge(
                &asked.resources,
                refusals,
                &mut answer.resources,
                |item, error_code, error_message| AlterConfigsResult {
                    resource_type: item.resource_type,
                    resource_name: item.resource_name.clone(),
                    error_code,
                    error_message,
                },
            );
        }
        _ => {}
    }
    response
}

/// Puts each refusal at the position of its entry, because brokers match some results by position.
fn merge<T, R>(items: &[T], refusals: Refusals, results: &mut Vec<R>, refused: impl Fn(&T, i32, String) -> R) {
    let mut decided = std::mem::take(results).into_iter();
    for (item, refusal) in items.iter().zip(refusals) {
        results.extend(match refusal {
            Some(error) => Some(refused(item, error.code.code().into(), error.message)),
            None => decided.next(),
        });
    }
    results.extend(decided);
}
