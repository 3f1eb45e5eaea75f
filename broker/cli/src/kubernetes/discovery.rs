//! Which Broker a command means. No choice among several is silent.

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use anyhow::{Result, bail};
use cmq_crds::broker::Broker;
use kube::{Client, ResourceExt};

use super::objects::{Declared, Kind, Objects, list};
use super::{ROLE_REMEDY, explain};
use crate::terminal::note;

/// What a command is about. Queues and topics have the names that the user gave.
#[derive(Clone, Copy)]
pub(crate) enum Subject<'a> {
    Broker,
    Queue(&'a str),
    Topic(&'a str),
}

#[derive(Clone)]
pub(crate) struct BrokerId {
    pub(super) namespace: String,
    pub(super) name: String,
}

impl BrokerId {
    /// Reads `NAME` or `NAMESPACE/NAME`.
    pub(super) fn parse(text: &str, default_namespace: &str) -> Self {
        let (namespace, name) = text.split_once('/').unwrap_or((default_namespace, text));
        Self { namespace: namespace.into(), name: name.into() }
    }

    /// The DNS name of its client Service: the audience of its tokens, and a name in the certificate of its pods.
    pub(super) fn host(&self) -> String {
        format!("{}-cmq.{}.svc", self.name, self.namespace)
    }
}

impl Display for BrokerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

/// The Broker that the user has `named`, or that of the object that declares `subject`. Otherwise the only one that the namespace has,
/// or else uses.
pub(super) async fn find_broker(
    client: &Client,
    objects: &Objects,
    named: Option<&str>,
    subject: Subject<'_>,
) -> Result<BrokerId> {
    let namespace = client.default_namespace();
    let mut candidates = match named {
        Some(name) if name.contains('/') => BTreeSet::from([name.into()]),
        Some(_) => BTreeSet::new(),
        None => brokers_of(subject, objects, namespace)?,
    };
    if candidates.is_empty() {
        candidates = own_or_used(client, objects, named).await?;
    }
    match (Vec::from_iter(candidates).as_slice(), named) {
        ([], Some(name)) => Ok(BrokerId::parse(name, namespace)),
        ([], None) => bail!("namespace {namespace} has no Broker, and uses none; name another one with -n"),
        ([only], _) => Ok(BrokerId::parse(only, namespace)),
        (several, _) => bail!("choose a Broker with --broker: {}", several.join(", ")),
    }
}

fn brokers_of(subject: Subject<'_>, objects: &Objects, namespace: &str) -> Result<BTreeSet<String>> {
    let (kinds, name): (&[Kind], _) = match subject {
        Subject::Broker => return Ok(BTreeSet::new()),
        Subject::Queue(name) => (&[Kind::Queue], name),
        Subject::Topic(name) => (&[Kind::Topic, Kind::Subscription], name),
    };
    if objects.is_forbidden(kinds[0]) {
        bail!(
            "cannot find the Broker of {name}: listing the objects of namespace {namespace} is forbidden\n{ROLE_REMEDY}"
        );
    }
    // The namespace's own objects go first, and among them the name that clients use.
    let rank =
        |it: &Declared| Some((kinds.iter().position(|kind| it.answers_to(*kind, name))?, !it.has_name(name)));
    let best = objects.declared().iter().filter_map(rank).min();
    let matching = objects.declared().iter().filter(|it| best.is_some() && rank(it) == best);
    Ok(matching.map(|it| it.broker.clone()).collect())
}

/// The Brokers of the namespace, or else those of others that it uses. Scripts rely on that order, so a conflict is only a warning.
async fn own_or_used(client: &Client, objects: &Objects, named: Option<&str>) -> Result<BTreeSet<String>> {
    let namespace = client.default_namespace();
    let fits = |name: &String| named.is_none_or(|named| named == name);
    let own = match (list::<Broker>(client).await, named) {
        (Err(kube::Error::Api(status)), Some(name)) if status.is_forbidden() => vec![name.to_owned()],
        (listed, _) => listed.map_err(explain)?.iter().map(ResourceExt::name_any).filter(fits).collect(),
    };
    let used = objects.declared().iter().map(|it| BrokerId::parse(&it.broker, namespace));
    let used = BTreeSet::from_iter(
        used.filter(|it| it.namespace != namespace && fits(&it.name)).map(|it| it.to_string()),
    );
    match &own[..] {
        [] => return Ok(used),
        [only] if !used.is_empty() => note(format_args!(
            "warning: using Broker {namespace}/{only}, but the namespace also uses {}; choose with --broker NAMESPACE/NAME",
            Vec::from_iter(used).join(", ")
        )),
        _ => {}
    }
    Ok(BTreeSet::from_iter(own))
}
