//! What a name means in a namespace. The broker says who owns what, because an object may claim a name that another team has.

use anyhow::{Result, bail};
use cmq_admin::topics::TopicPage;
use cmq_admin::{DeclaredBy, QueueList, Realm, names};

use super::discovery::{Declared, Kind};
use crate::client::{Client, Path};

/// The namespace of a command, on one Broker.
pub(crate) struct Namespace {
    name: String,
    declared: Vec<Declared>,
    /// Whether the user speaks for the owner of the Broker, to whom all belongs that no object declares.
    runs_broker: bool,
}

/// A queue or topic as the broker lists it.
type Row = (String, Option<DeclaredBy>);

impl Namespace {
    pub(super) fn new(name: String, declared: Vec<Declared>, runs_broker: bool) -> Self {
        Self { name, declared, runs_broker }
    }

    /// Whether lists have something of this owner.
    pub(crate) fn lists(&self, owner: Option<&DeclaredBy>) -> bool {
        self.runs_broker || team(owner) == Some(&self.name)
    }

    /// Whether a bare name may mean something of this owner. A namespace that has only the Broker can mean nothing of its own.
    pub(crate) fn may_mean(&self, owner: Option<&DeclaredBy>) -> bool {
        team(owner) == Some(&self.name)
            || self.runs_broker && (team(owner).is_none() || self.declared.is_empty())
    }

    /// The broker's name of a queue.
    pub(crate) async fn queue(&self, client: &Client, name: &str) -> Result<String> {
        let mut rows = Vec::new();
        for search in self.searches(name) {
            let path = Path::new(["queues"]).with("search", search);
            let queues = client.list(path, |page: QueueList| (page.queues, page.cursor)).await?;
            rows.extend(queues.into_iter().map(|queue| (queue.row.name, queue.row.declared_by)));
        }
        self.choose(Kind::Queue, name, &rows)
    }

    /// The broker's name of a topic.
    pub(crate) async fn topic(&self, client: &Client, name: &str) -> Result<String> {
        let mut rows = Vec::new();
        for search in self.searches(name) {
            let path = Path::new(["topics"]).with("search", search);
            let topics = client.list(path, |page: TopicPage| (page.topics, page.cursor)).await?;
            rows.extend(topics.into_iter().map(|topic| (topic.name, topic.declared_by)));
        }
        self.choose(Kind::Topic, name, &rows)
    }

    /// Texts that find all that `name` may mean.
    fn searches<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let renamed = self.declared.iter().filter(move |it| it.object == name && !it.name.contains(name));
        renamed.map(|it| it.name.as_str()).chain([names::split(name).map_or(name, |(_, short)| short)])
    }

    fn choose(&self, kind: Kind, name: &str, rows: &[Row]) -> Result<String> {
        let (own, what) = (self.name.as_str(), if kind == Kind::Queue { "queue" } else { "topic" });
        let is_claimed = |kind| self.declared.iter().any(|it| it.answers_to(kind, name));
        let rank = |(stored, declared_by): &Row| {
            let (owner, object) =
                (team(declared_by.as_ref()), declared_by.as_ref().map(|it| it.name.as_str()));
            let subscribes = |it: &Declared| it.answers_to(Kind::Subscription, name) && it.name == *stored;
            let meanings = [
                owner == Some(own) && names::qualify(own, stored) == names::qualify(own, name),
                stored == name && self.may_mean(declared_by.as_ref()),
                owner == Some(own) && object == Some(name),
                !is_claimed(kind) && owner.is_some_and(|owner| names::qualify(owner, stored) == name),
                !is_claimed(kind) && kind == Kind::Topic && self.declared.iter().any(subscribes),
            ];
            meanings.iter().position(|holds| *holds)
        };
        let best = rows.iter().filter_map(rank).min();
        let mut meant =
            Vec::from_iter(rows.iter().filter(|row| best.is_some() && rank(row) == best).map(|row| &*row.0));
        meant.sort_unstable();
        meant.dedup();
        let remedy = match (&meant[..], rows.iter().find(|(stored, _)| stored == name)) {
            ([only], _) => return Ok((*only).into()),
            ([_, ..], _) => bail!("several {what}s are called {name}; name one of {}", meant.join(", ")),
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

/// The namespace in the cluster. Whoever applies manifests to the broker can write any namespace into them.
fn team(owner: Option<&DeclaredBy>) -> Option<&str> {
    owner.filter(|owner| owner.realm == Realm::Cluster).map(|owner| owner.namespace.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(stored: &str, owner: &str) -> Row {
        let object = |(namespace, name): (&str, &str)| DeclaredBy {
            realm: Realm::Cluster,
            namespace: namespace.into(),
            name: name.into(),
        };
        (stored.into(), owner.split_once('/').map(object))
    }

    fn declared(kind: Kind, object: &str, name: &str) -> Declared {
        Declared { kind, object: object.into(), name: name.into(), broker: String::new() }
    }

    #[test]
    fn only_a_qualified_name_or_the_platform_reaches_another_team() {
        let rows = [
            row("jobs", "staging/jobs"),
            row("mail", "staging/mail"),
            row("prod__mail", "prod/mail"),
            row("p-1", "prod/pay"),
            row("kept", ""),
        ];
        let prod = |runs_broker| {
            Namespace::new("prod".into(), vec![declared(Kind::Queue, "jobs", "jobs")], runs_broker)
        };
        let bare = |runs_broker| Namespace::new("bare".into(), Vec::new(), runs_broker);
        for (name, expected) in [
            ("jobs", ["", "", "", "jobs"]),
            ("staging__jobs", ["jobs"; 4]),
            ("prod__jobs", [""; 4]),
            ("mail", ["prod__mail", "prod__mail", "", "mail"]),
            ("prod__mail", ["prod__mail"; 4]),
            ("pay", ["p-1", "p-1", "", ""]),
            ("kept", ["", "kept", "", "kept"]),
        ] {
            let namespaces = [prod(false), prod(true), bare(false), bare(true)];
            assert_eq!(
                namespaces.map(|it| it.choose(Kind::Queue, name, &rows).unwrap_or_default()),
                expected,
                "{name}"
            );
        }
    }

    #[test]
    fn a_subscription_leads_to_its_topic_unless_that_is_ambiguous() {
        let rows = [row("a__news", "a/news"), row("b__news", "b/news")];
        let choose =
            |objects| Namespace::new("prod".into(), objects, false).choose(Kind::Topic, "news", &rows).ok();
        let of = |topic| declared(Kind::Subscription, "news", topic);
        assert_eq!(choose(vec![of("b__news")]).unwrap(), "b__news");
        assert_eq!(choose(vec![of("a__news"), of("b__news")]), None);
        assert_eq!(choose(vec![of("b__news"), declared(Kind::Topic, "news", "news")]), None);
    }
}
