//! The places that hold messages, and the arguments that choose among them.

use std::fmt::{self, Display};

use anyhow::{Result, bail};
use clap::Args;
use cmq_admin::QueueDetails;
use cmq_admin::places::PlaceKind::{
    self, Archive, Backlog, Discarded, Expired, History, Parked, Queue, Topic, Trash,
};
use cmq_admin::places::{Place, Places};
use cmq_admin::topics::TopicRow;
use http::Method;

use crate::client::{Client, Path};
use crate::kubernetes::Namespace;
use crate::subscription::{self, Subscription};
use crate::target::Target;
use crate::trash;

pub(crate) const ANYWHERE: &[PlaceKind] =
    &[Topic, Archive, Backlog, Parked, Queue, History, Expired, Discarded, Trash];
/// Where messages can be deleted or moved. Those of an archive can only be erased.
pub(crate) const OUTSIDE_ARCHIVES: &[PlaceKind] =
    &[Topic, Backlog, Parked, Queue, History, Expired, Discarded, Trash];
pub(crate) const IN_TRASH: &[PlaceKind] = &[Expired, Discarded, Trash];
const ALL: &str = "all";

/// The option `--in`.
#[derive(Args)]
pub(crate) struct Within {
    /// Select messages in this place; repeat it for several. `trash` is what a purge or deletion has removed
    #[arg(long = "in", value_name = "PLACE", value_delimiter = ',')]
    #[arg(value_parser = Vec::from_iter(ANYWHERE.iter().map(|kind| kind.as_str()).chain([ALL])))]
    places: Vec<String>,
}

impl Within {
    pub(crate) fn is_given(&self) -> bool {
        !self.places.is_empty()
    }

    /// Whether the user has named only places that a topic has, and one that no queue has.
    pub(crate) fn is_of_topic(&self) -> bool {
        let is_own = |given: &String| given == Topic.as_str() || given == Archive.as_str();
        self.places.iter().any(is_own)
            && self.places.iter().all(|given| is_own(given) || given == Expired.as_str())
    }

    /// The kinds that the user has named, out of those that the command works on.
    pub(crate) fn kinds(&self, default: &[PlaceKind], possible: &[PlaceKind]) -> Result<Vec<PlaceKind>> {
        let names = Vec::from_iter(possible.iter().map(|kind| kind.as_str()));
        if let Some(other) =
            self.places.iter().find(|given| *given != ALL && !names.contains(&given.as_str()))
        {
            bail!("this command does not work --in {other}; allowed: {}", names.join(", "));
        }
        let is_named =
            |kind: &PlaceKind| self.places.iter().any(|given| given == ALL || given == kind.as_str());
        Ok(if self.is_given() { possible.iter().copied().filter(is_named).collect() } else { default.into() })
    }
}

/// Whose places are listed, by the name that the broker stores.
#[derive(Clone, Copy)]
pub(crate) enum Of<'a> {
    Queue(&'a str),
    Topic(&'a str),
    Subscription(&'a str),
}

impl Display for Of<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Queue(name) | Self::Subscription(name) => f.write_str(name),
            Self::Topic(name) => write!(f, "the archive of {name}"),
        }
    }
}

/// The queue, topic or subscription that a command names, and a client of its broker.
pub(crate) struct Holder {
    pub(crate) client: Client,
    /// `QUEUE`, `TOPIC` or `TOPIC/SUBSCRIPTION`, as the broker stores it.
    pub(crate) name: String,
    /// None for a queue or topic, and for what is deleted.
    pub(crate) subscription: Option<Subscription>,
    /// None unless it is a topic.
    topic: Option<TopicRow>,
}

impl Holder {
    pub(crate) async fn connect(target: &Target, given: &str, may_be_deleted: bool) -> Result<Self> {
        match Self::existing(target, given).await {
            Err(error) if may_be_deleted => Self::in_trash(target, given).await.ok_or(error),
            result => result,
        }
    }

    /// As [`Self::connect`]. A name that no queue has may be that of a topic with an archive.
    pub(crate) async fn connect_or_archive(
        target: &Target,
        given: &str,
        may_be_deleted: bool,
    ) -> Result<Self> {
        match Self::connect(target, given, may_be_deleted).await {
            Err(error) if !given.contains('/') => {
                let has_archive = |it: &Self| it.topic.as_ref().is_some_and(|topic| topic.archive.is_some());
                Self::connect_to_topic(target, given).await.ok().filter(has_archive).ok_or(error)
            }
            result => result,
        }
    }

    pub(crate) async fn connect_to_topic(target: &Target, given: &str) -> Result<Self> {
        let mut name = given.to_owned();
        let client = target.connect_to_topic(&mut name).await?;
        let topic: TopicRow = client.get(&Path::new(["topics", &name])).await?;
        Ok(Self { client, name: topic.name.clone(), subscription: None, topic: Some(topic) })
    }

    async fn existing(target: &Target, given: &str) -> Result<Self> {
        let mut name = given.to_owned();
        let (client, subscription) = subscription::connect(target, &mut name).await?;
        if let Some(subscription) = &subscription {
            name = subscription.stored_name();
        } else if target.signs_in() {
            // Only the broker knows what a short name means in a person's namespace.
            name = client.get::<QueueDetails>(&Path::new(["queues", &name])).await?.name;
        }
        Ok(Self { client, name, subscription, topic: None })
    }

    async fn in_trash(target: &Target, given: &str) -> Option<Self> {
        let client = target.connect().await.ok()?;
        let items = trash::items(&client).await.ok()?;
        let name = trash::named(&items, given).ok()?.first()?.name.clone();
        Some(Self { client, name, subscription: None, topic: None })
    }

    pub(crate) fn of(&self) -> Of<'_> {
        match self.topic {
            Some(_) => Of::Topic(&self.name),
            None if self.name.contains('/') => Of::Subscription(&self.name),
            None => Of::Queue(&self.name),
        }
    }

    /// Where a command works without `--in`.
    pub(crate) fn home(&self) -> PlaceKind {
        match self.of() {
            Of::Queue(_) => Queue,
            Of::Topic(_) => Archive,
            Of::Subscription(_) => Parked,
        }
    }

    pub(crate) async fn places(&self, kinds: &[PlaceKind]) -> Result<Places> {
        let mut listed = list(&self.client, Some(self.of())).await?;
        listed.places.retain(|place| kinds.contains(&place.kind));
        Ok(listed)
    }
}

/// The places of one queue, topic or subscription, or else all that belong to the user's namespace.
pub(crate) async fn list(client: &Client, of: Option<Of<'_>>) -> Result<Places> {
    let (path, own) = (Path::new(["places"]), client.namespace().and_then(Namespace::confinement));
    let path = match of {
        Some(Of::Queue(name)) => path.with("queue", name),
        Some(Of::Topic(name)) => path.with("topic", name),
        Some(Of::Subscription(name)) => path.with("subscription", name),
        None => path.with_optional("namespace", own),
    };
    let mut listed: Places = client.persist(Method::GET, &path, Vec::new()).await?;
    // The name may once have been that of another team's queue.
    listed.places.retain(|place| place.entry.is_none() || own.is_none() || place.namespace.as_deref() == own);
    Ok(listed)
}

/// `orders`, or `orders (expired)`.
pub(crate) fn label(place: &Place) -> String {
    match place.kind {
        Queue => place.name.clone(),
        kind => format!("{} ({})", place.name, kind.as_str()),
    }
}

/// The labels of some places, for a sentence.
pub(crate) fn labels<'a>(places: impl IntoIterator<Item = &'a Place>) -> String {
    let mut labels = Vec::from_iter(places.into_iter().map(label));
    labels.sort_unstable();
    labels.dedup();
    labels.join(", ")
}
