//! Before an operator is uninstalled: objects that would be left with a finalizer that nobody takes away.

use std::time::Duration;

use clap::ValueEnum;
use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use cmq_crds::subscription::Subscription;
use cmq_crds::topic::Topic;
use k8s_openapi::NamespaceResourceScope;
use kube::api::{DeleteParams, ListParams};
use kube::{Api, Client, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep};

use crate::apply::is_absent;
use crate::config::Installation;
use crate::queue_state::broker_of;
use crate::topics::PubSubKind;
use crate::watch::{Scope, api};
use crate::{finalizer, labels, lease, rights};

/// Objects of a page.
const PAGE: u32 = 500;
/// Objects that an error names.
const NAMED_MAX: usize = 20;
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// What becomes of Brokers, Queues, Topics and Subscriptions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Policy {
    /// Refuse the uninstall while any such object exists.
    Refuse,
    /// Keep the objects and their pods, and remove their finalizers.
    Orphan,
    /// Delete each object according to its deletion policy, while the operator still runs.
    Delete,
}

/// Why the operator must stay.
#[derive(Debug, thiserror::Error)]
pub enum UninstallError {
    /// The API server failed.
    #[error("the API server: {0}")]
    Api(#[from] kube::Error),
    /// There are objects.
    #[error(
        "refused: there are {0}. Delete them, or set the chart's uninstall.policy by helm \
         upgrade, to Orphan (they stay and serve on, without an operator) or to Delete. A chart that was rendered without a \
         cluster, as by Argo CD, always refuses"
    )]
    InUse(String),
    /// There are objects of another installation. They would go with the definitions, or be taken for this one's.
    #[error(
        "refused: another installation of the operator seems to look after {0}. Do not delete them: \
         set the chart's uninstall.policy to Orphan by helm upgrade, which deletes nothing. A Queue whose Broker is in a namespace that \
         this installation does not watch counts too: if it is yours, delete it first"
    )]
    Foreign(String),
    /// Deletions wait, which only the finalizers hold back.
    #[error(
        "refused: without an operator these would go at once, with their pods: {0}. Resolve what their deletion waits for (see \
         kubectl describe), or remove their finalizers to delete them with their messages"
    )]
    BeingDeleted(String),
    /// They did not go, or not all of their finalizers.
    #[error("not within {0:?}: {1}. kubectl describe says what holds them up")]
    TooSlow(Duration, String),
}

/// Does what the policy says, within the time; after that the operator may go.
///
/// # Errors
/// When it may not, with the objects that are in the way.
pub async fn prepare(
    client: &Client,
    installation: &Installation,
    namespace: &str,
    policy: Policy,
    time: Duration,
) -> Result<(), UninstallError> {
    let objects = Objects { client, scope: installation.scope() };
    if policy != Policy::Orphan
        && let Some(named) = objects.foreign(&labels::operator(namespace, &installation.lease_name)).await?
    {
        return Err(UninstallError::Foreign(named));
    }
    match policy {
        Policy::Refuse => match objects.named().await? {
            Some(named) => Err(UninstallError::InUse(named)),
            None => Ok(()),
        },
        Policy::Orphan => {
            let held = [
                objects.held_back::<Broker>().await?,
                objects.held_back::<Queue>().await?,
                objects.held_back::<Topic>().await?,
                objects.held_back::<Subscription>().await?,
            ]
            .concat();
            if let Some(named) = in_words(&held) {
                return Err(UninstallError::BeingDeleted(named));
            }
            let name = &installation.lease_name;
            // From here on no operator works, so that none puts back what is taken, until well after the time.
            lease::seize(client, namespace, name, "uninstall", time + lease::DURATION).await?;
            until(time, async || objects.orphan().await).await
        }
        Policy::Delete => {
            // Queues first, so that they can be withdrawn; what a Queue owns goes with it.
            let delete = async || {
                let subscriptions = objects.delete::<Subscription>().await?;
                let topics = objects.delete::<Topic>().await?;
                let others = match objects.delete::<Queue>().await? {
                    None => objects.delete::<Broker>().await?,
                    left => left,
                };
                Ok(subscriptions.or(topics).or(others))
            };
            until(time, delete).await
        }
    }?;
    if let Some(binding) = &installation.cleanup_binding {
        for namespace in installation.namespaces() {
            rights::release(client, &namespace, binding).await?;
        }
    }
    Ok(())
}

/// Repeats a pass until it leaves nothing.
async fn until(
    time: Duration,
    pass: impl AsyncFn() -> Result<Option<String>, UninstallError>,
) -> Result<(), UninstallError> {
    let end = Instant::now() + time;
    while let Some(left) = pass().await? {
        if Instant::now() >= end {
            return Err(UninstallError::TooSlow(time, left));
        }
        sleep(LOOK_EVERY).await;
    }
    Ok(())
}

/// The objects that the operator looks after.
struct Objects<'a> {
    client: &'a Client,
    scope: Scope,
}

impl Objects<'_> {
    /// What there is, in words; nothing if there is nothing.
    async fn named(&self) -> Result<Option<String>, UninstallError> {
        let mut names = names_of(&self.list::<Broker>().await?);
        names.extend(names_of(&self.list::<Queue>().await?));
        names.extend(names_of(&self.list::<Topic>().await?));
        names.extend(names_of(&self.list::<Subscription>().await?));
        Ok(in_words(&names))
    }

    /// Those that are being deleted, and have our finalizer.
    async fn held_back<K: Kind>(&self) -> Result<Vec<String>, UninstallError> {
        let mut objects = self.list::<K>().await?;
        objects.retain(|object| object.meta().deletion_timestamp.is_some() && finalizer::is_set(object));
        Ok(names_of(&objects))
    }

    /// Takes our finalizer from all; what still has one.
    async fn orphan(&self) -> Result<Option<String>, UninstallError> {
        let mut left = self.orphan_kind::<Queue>().await?;
        left.extend(self.orphan_kind::<Subscription>().await?);
        left.extend(self.orphan_kind::<Topic>().await?);
        left.extend(self.orphan_kind::<Broker>().await?);
        Ok(in_words(&left))
    }

    async fn orphan_kind<K: Kind>(&self) -> Result<Vec<String>, UninstallError> {
        let mut left = Vec::new();
        for object in self.list::<K>().await?.iter().filter(|object| finalizer::is_set(*object)) {
            let namespaced =
                Api::<K>::namespaced(self.client.clone(), &object.namespace().unwrap_or_default());
            match finalizer::take(&namespaced, object).await {
                Ok(()) => {}
                // It changed meanwhile; the next pass sees how.
                Err(kube::Error::Api(status)) if status.is_conflict() || status.is_invalid() => {
                    left.push(name_of(object))
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(left)
    }

    /// Asks for the deletion of all; what is still there.
    async fn delete<K: Kind>(&self) -> Result<Option<String>, UninstallError> {
        let objects = self.list::<K>().await?;
        for object in objects.iter().filter(|object| object.meta().deletion_timestamp.is_none()) {
            let namespaced =
                Api::<K>::namespaced(self.client.clone(), &object.namespace().unwrap_or_default());
            match namespaced.delete(&object.name_any(), &DeleteParams::default()).await {
                Ok(_) => {}
                Err(kube::Error::Api(status)) if status.is_not_found() => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(in_words(&names_of(&objects)))
    }

    /// What seems to be of another installation than `own`, in words: its Brokers, and Queues whose Brokers are out of scope.
    async fn foreign(&self, own: &str) -> Result<Option<String>, UninstallError> {
        let (mut brokers, mut queues) = (self.list::<Broker>().await?, self.list::<Queue>().await?);
        brokers.retain(|broker| match broker.annotations().get(labels::OPERATOR) {
            Some(name) => name != own,
            // One of two installations has taken the name off, to see whether the other is still there.
            None => finalizer::is_set(broker),
        });
        queues.retain(|queue| finalizer::is_set(queue) && !self.scope.covers(&broker_of(queue).namespace));
        let (topics, subscriptions) =
            (self.out_of_scope::<Topic>().await?, self.out_of_scope::<Subscription>().await?);
        Ok(in_words(&[names_of(&brokers), names_of(&queues), topics, subscriptions].concat()))
    }

    /// Topics or Subscriptions that were declared on a Broker outside this installation's namespaces.
    async fn out_of_scope<K: Kind + PubSubKind>(&self) -> Result<Vec<String>, UninstallError> {
        let mut objects = self.list::<K>().await?;
        objects.retain(|object| {
            object.bound_broker().is_some_and(|broker| !self.scope.covers(&broker.namespace))
        });
        Ok(names_of(&objects))
    }

    async fn list<K: Kind>(&self) -> Result<Vec<K>, UninstallError> {
        let mut objects = Vec::new();
        for part in self.scope.parts() {
            let api = api::<K>(self.client, part);
            let mut page = ListParams::default().limit(PAGE);
            loop {
                let list = match api.list(&page).await {
                    // A definition that somebody deleted took its objects with it.
                    Err(error) if is_absent(&error) => break,
                    list => list?,
                };
                objects.extend(list.items);
                match list.metadata.continue_.filter(|token| !token.is_empty()) {
                    Some(token) => page = page.continue_token(&token),
                    None => break,
                }
            }
        }
        Ok(objects)
    }
}

/// One of our kinds.
trait Kind:
    Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + DeserializeOwned + std::fmt::Debug
{
}

impl Kind for Broker {}
impl Kind for Queue {}
impl Kind for Topic {}
impl Kind for Subscription {}

fn names_of<K: Kind>(objects: &[K]) -> Vec<String> {
    objects.iter().map(name_of).collect()
}

fn name_of<K: Kind>(object: &K) -> String {
    format!("{} {}/{}", K::kind(&()), object.namespace().unwrap_or_default(), object.name_any())
}

fn in_words(names: &[String]) -> Option<String> {
    let named = names[..names.len().min(NAMED_MAX)].join(", ");
    match names.len() {
        0 => None,
        count if count > NAMED_MAX => Some(format!("{named} and {} more", count - NAMED_MAX)),
        _ => Some(named),
    }
}
