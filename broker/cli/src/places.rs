//! The places that hold messages, and the arguments that choose among them.

use anyhow::{Result, bail};
use clap::Args;
use cmq_admin::QueueDetails;
use cmq_admin::places::PlaceKind::{self, Backlog, Discarded, Expired, History, Parked, Queue, Topic, Trash};
use cmq_admin::places::{Place, Places};
use http::Method;

use crate::client::{Client, Path};
use crate::kubernetes::Namespace;
use crate::subscription::{self, Subscription};
use crate::target::Target;
use crate::trash;

pub(crate) const ANYWHERE: &[PlaceKind] =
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

/// The queue or subscription that a command names, and a client of its broker.
pub(crate) struct Holder {
    pub(crate) client: Client,
    /// `QUEUE` or `TOPIC/SUBSCRIPTION`, as the broker stores it.
    pub(crate) name: String,
    /// None for a queue, and for what is deleted.
    pub(crate) subscription: Option<Subscription>,
}

impl Holder {
    pub(crate) async fn connect(target: &Target, given: &str, may_be_deleted: bool) -> Result<Self> {
        match Self::existing(target, given).await {
            Err(error) if may_be_deleted => Self::in_trash(target, given).await.ok_or(error),
            result => result,
        }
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
        Ok(Self { client, name, subscription })
    }

    async fn in_trash(target: &Target, given: &str) -> Option<Self> {
        let client = target.connect().await.ok()?;
        let items = trash::items(&client).await.ok()?;
        let name = trash::named(&items, given).ok()?.first()?.name.clone();
        Some(Self { client, name, subscription: None })
    }

    /// Where a command works without `--in`.
    pub(crate) fn home(&self) -> PlaceKind {
        if self.name.contains('/') { Parked } else { Queue }
    }

    pub(crate) async fn places(&self, kinds: &[PlaceKind]) -> Result<Places> {
        let mut listed = list(&self.client, Some(&self.name)).await?;
        listed.places.retain(|place| kinds.contains(&place.kind));
        Ok(listed)
    }
}

/// The places of `QUEUE` or `TOPIC/SUBSCRIPTION`, or else all that belong to the user's namespace.
pub(crate) async fn list(client: &Client, name: Option<&str>) -> Result<Places> {
    let (path, own) = (Path::new(["places"]), client.namespace().and_then(Namespace::confinement));
    let path = match name {
        Some(name) => path.with(if name.contains('/') { "subscription" } else { "queue" }, name),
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
