//! What a name means in a namespace. The broker says who owns what, because an object may claim a name that another team has.

use anyhow::{Result, bail};
use cmq_admin::topics::{SubscriptionStatus, TopicPage};
use cmq_admin::{CreatedBy, DeclaredBy, QueueList, Realm, names};

use super::BrokerId;
use super::objects::{Declared, Kind, Objects};
use crate::client::{Client, Path};

/// The namespace of a command, on one Broker.
pub(crate) struct Namespace {
    name: String,
    broker: BrokerId,
    objects: Objects,
    role: Role,
}

/// For whom the user speaks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// The owner of the Broker, to whom all belongs that no object declares.
    Platform,
    /// A team, with the console key.
    OnCall,
    /// A team, with its token. The broker then reads short names as those of the namespace.
    Member,
}

/// A queue or topic as the broker lists it.
type Row = (String, Option<Owner>);

/// The team that has a queue or topic.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Owner {
    namespace: String,
    /// The object that declares it. None: a program has created it.
    object: Option<String>,
}

impl Owner {
    /// None: it is no team's. Whoever applies manifests to the broker can write any namespace into them.
    pub(crate) fn of(declared_by: Option<&DeclaredBy>, created_by: Option<&CreatedBy>) -> Option<Self> {
        let declarer = declared_by.filter(|object| object.realm == Realm::Cluster);
        let declarer =
            declarer.map(|it| Self { namespace: it.namespace.clone(), object: Some(it.name.clone()) });
        declarer.or_else(|| created_by.map(|it| Self { namespace: it.namespace.clone(), object: None }))
    }
}

impl Namespace {
    pub(super) fn new(name: String, broker: BrokerId, objects: Objects, role: Role) -> Self {
        Self { name, broker, objects, role }
    }

    pub(crate) fn broker(&self) -> &BrokerId {
        &self.broker
    }

    /// The namespace to which lists are confined. None: the user speaks for the whole Broker.
    pub(crate) fn confinement(&self) -> Option<&str> {
        (self.role != Role::Platform).then_some(self.name.as_str())
    }

    /// Whether lists have something of this owner.
    pub(crate) fn lists(&self, owner: Option<&Owner>) -> bool {
        self.role == Role::Platform || team(owner) == Some(&self.name)
    }

    /// Whether the namespace declares a subscription, or one of its programs has made it.
    pub(crate) fn has_subscription(&self, status: &SubscriptionStatus) -> bool {
        subscriber(status) == Some(&self.name)
    }

    /// Whether `name` may mean a subscription. Only a name that begins with its namespace is another team's.
    pub(crate) fn may_mean(&self, status: &SubscriptionStatus, name: &str) -> bool {
        subscriber(status).map_or(self.role != Role::OnCall, |owner| {
            owner == self.name
                || name.split_once('.').is_some_and(|(prefix, _)| prefix == owner)
                || self.reaches_teams(Kind::Subscription, name)
        })
    }

    /// Whether a bare name may be another team's: only for the platform, and only if it surely wants no such name itself.
    fn reaches_teams(&self, kind: Kind, name: &str) -> bool {
        self.role == Role::Platform && !self.objects.is_forbidden(kind) && !self.objects.claim(kind, name)
    }

    /// The broker's name of a queue.
    pub(crate) async fn queue(&self, client: &Client, name: &str) -> Result<String> {
        let mut rows = Vec::new();
        for search in self.searches(name) {
            let path = Path::new(["queues"]).with("search", search);
            let queues = client.list(path, |page: QueueList| (page.queues, page.cursor)).await?;
            rows.extend(
                queues
                    .iter()
                    .map(|it| (it.name.clone(), Owner::of(it.declared_by.as_ref(), it.created_by.as_ref()))),
            );
        }
        self.choose(Kind::Queue, name, &rows)
    }

    /// The broker's name of a topic.
    pub(crate) async fn topic(&self, client: &Client, name: &str) -> Result<String> {
        let mut rows = Vec::new();
        for search in self.searches(name) {
            let path = Path::new(["topics"]).with("search", search);
            let topics = client.list(path, |page: TopicPage| (page.topics, page.cursor)).await?;
            rows.extend(topics.iter().map(|it| {
                (it.row.name.clone(), Owner::of(it.row.declared_by.as_ref(), it.created_by.as_ref()))
            }));
        }
        self.choose(Kind::Topic, name, &rows)
    }

    /// Texts that find all that `name` may mean.
    fn searches<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let renamed = self
            .objects
            .declared()
            .iter()
            .filter(move |it| it.object == name && !short(&it.name).contains(name));
        renamed.map(|it| short(&it.name)).chain([short(name)])
    }

    /// How well a row fits a name; lower is better, and a tie is ambiguous.
    fn rank(&self, kind: Kind, name: &str, (stored, declared_by): &Row, rows: &[Row]) -> Option<usize> {
        let (own, owner) = (self.name.as_str(), team(declared_by.as_ref()));
        let is_claimed = self.objects.claim(kind, name);
        let is_object = |by: &Option<Owner>, namespace: &str, object: &str| {
            team(by.as_ref()) == Some(namespace)
                && by.as_ref().is_some_and(|by| by.object.as_deref() == Some(object))
        };
        let subscribes = |it: &Declared| {
            it.answers_to(Kind::Subscription, name) && is_object(declared_by, &it.namespace, &it.object)
        };
        let is_exact = stored == name;
        let is_platforms = is_exact && self.role == Role::Platform;
        let meanings = [
            owner == Some(own) && is_exact,
            owner == Some(own) && names::qualify(own, stored) == names::qualify(own, name),
            is_platforms && owner.is_none(),
            is_object(declared_by, own, name)
                || !is_claimed && kind == Kind::Topic && self.objects.declared().iter().any(subscribes)
                || is_exact && self.reaches_teams(kind, name)
                // The platform may mean its own object as well as a team's stored name.
                || is_platforms && rows.iter().any(|(_, by)| is_object(by, own, name)),
            !is_claimed && owner.is_some_and(|owner| names::qualify(owner, stored) == name),
        ];
        meanings.iter().position(|holds| *holds)
    }

    /// The name by which a call reaches a row. For a member, the team's own `NAMESPACE__x` hides the older `x` of another.
    fn address(&self, row: &Row, rows: &[Row]) -> String {
        let own = names::qualify(&self.name, &row.0);
        let is_hidden =
            self.role == Role::Member && own != row.0 && rows.iter().any(|(stored, _)| *stored == own);
        if is_hidden { qualified(row) } else { row.0.clone() }
    }

    fn choose(&self, kind: Kind, name: &str, rows: &[Row]) -> Result<String> {
        let (own, what) = (self.name.as_str(), if kind == Kind::Queue { "queue" } else { "topic" });
        let is_claimed = |kind| self.objects.claim(kind, name);
        let rank = |row: &Row| self.rank(kind, name, row, rows);
        let best = rows.iter().filter_map(rank).min();
        let mut meant = Vec::from_iter(rows.iter().filter(|row| best.is_some() && rank(row) == best));
        meant.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        meant.dedup();
        let remedy = match (&meant[..], rows.iter().find(|(stored, _)| stored == name)) {
            ([only], _) => return Ok(self.address(only, rows)),
            ([_, ..], _) => {
                let names = Vec::from_iter(meant.into_iter().map(qualified));
                bail!("several {what}s are called {name}; name one of {}", names.join(", "))
            }
            ([], Some((_, owner))) => match team(owner.as_ref()) {
                Some(owner) => format!(
                    "that one belongs to namespace {owner}. If you mean it, write {}",
                    names::qualify(owner, name)
                ),
                None => {
                    "no object declares that one. If you mean it, name the Broker's namespace with -n".into()
                }
            },
            _ if is_claimed(kind) => {
                format!("its object is not in force; see `kubectl -n {own} get {what}s`")
            }
            _ if is_claimed(Kind::Topic) => format!("{name} is a topic: write {name}/SUBSCRIPTION"),
            _ => format!("`cmq -n {own} {what}s` lists them"),
        };
        bail!("namespace {own} has no {what} {name}: {remedy}")
    }
}

fn team(owner: Option<&Owner>) -> Option<&str> {
    owner.map(|owner| owner.namespace.as_str())
}

fn subscriber(status: &SubscriptionStatus) -> Option<&str> {
    match &status.declared_by {
        Some(object) => (object.realm == Realm::Cluster).then_some(object.namespace.as_str()),
        None => status.tenant.as_deref(),
    }
}

fn qualified((stored, owner): &Row) -> String {
    team(owner.as_ref()).map_or_else(|| stored.clone(), |owner| names::qualify(owner, stored))
}

fn short(name: &str) -> &str {
    names::split(name).map_or(name, |(_, short)| short)
}

#[cfg(test)]
mod tests;
