//! What is shown on a real cluster, area by area, each in a namespace of its own.

use crate::failure::Result;
use crate::scene::Scene;

mod access;
mod attributes;
mod backup;
mod certificates;
mod closed;
mod deletion;
mod helm_wait;
mod kept_volume;
mod members;
mod moving;
mod node_lost;
mod nodes;
mod on_call;
mod operator;
mod pods;
mod policies;
mod quorum;
mod replay;
mod roll;
mod service_accounts;
mod slips;
mod smoke;
mod teams;
mod three_pods;
mod topics;
mod undo;
pub(crate) mod uninstall;
mod volumes;

/// One area.
pub(crate) struct Area {
    pub(crate) name: &'static str,
    pub(crate) what: &'static str,
    /// Whether it is among those that every change must pass.
    pub(crate) core: bool,
    /// Whether it can run beside another such area: it leaves the operator and the nodes alone, and has little load.
    pub(crate) shares: bool,
    pub(crate) run: fn(&Scene<'_>) -> Result<()>,
}

/// All areas, in the order in which they run, except that those that share the cluster come first.
pub(crate) const AREAS: &[Area] = &[
    area("smoke", "the README: a pod with the binding sends, and a stranger is refused", true, smoke::run)
        .sharing(),
    area(
        "attributes",
        "attributes of a queue change under load: no new pod, no failed call",
        true,
        attributes::run,
    )
    .sharing(),
    area("pod-killed", "a pod is killed, and another one is deleted, under load", true, pods::killed)
        .sharing(),
    area("scale", "from one pod to three and back under load, with a restart between", true, pods::scaled)
        .sharing(),
    area("members", "from one pod to three, five, three and one under load", false, members::changed),
    area(
        "roll",
        "a restart on order, and other resources, under load; IOPS and traffic distribution",
        true,
        roll::run,
    )
    .sharing(),
    area(
        "bad-image",
        "an image that does not exist stops at the first pod and goes back",
        true,
        roll::bad_image,
    )
    .sharing(),
    area(
        "certificates",
        "the authority of a Broker is rotated under load: no failed call",
        true,
        certificates::rotated,
    )
    .sharing(),
    area(
        "closed",
        "the CMQ SDK with a default binding, through a prune and its revert; `defaultBroker`",
        true,
        closed::run,
    ),
    area(
        "access",
        "an open Broker closes only on order, stops while its keys are missing, and starts only with them",
        false,
        access::closed,
    ),
    area(
        "service-accounts",
        "boto3 with a projected token: grants, revocation, quotas, and renewal without operator and API server",
        true,
        service_accounts::run,
    ),
    area(
        "keys-to-tokens",
        "three pods go from access keys to ServiceAccounts under load: no failed call",
        true,
        service_accounts::migrate,
    ),
    area(
        "teams",
        "one base in two namespaces: boto3 with short names, and `kubectl cmq` for a user with `edit` in one",
        true,
        teams::run,
    ),
    area("client-tls", "clients over TLS, and their certificate replaced", false, certificates::client),
    area("volume-grown", "a volume grows under load; one that cannot says so", true, volumes::grown)
        .sharing(),
    area("volume-class", "three volumes become ones of another class under load", false, volumes::replaced),
    area("volume-full", "a full volume takes no sends, hands out what it has, and grows", false, |scene| {
        volumes::full(scene, 1)
    }),
    area("three-full", "the same with the volumes of three pods", false, |scene| volumes::full(scene, 3)),
    area("operator-dead", "no operator: no failed call", true, operator::dead),
    area(
        "operator-killed",
        "the operator is killed at random moments while things change",
        false,
        operator::killed,
    ),
    area("two-operators", "two pods of the operator, and the leader is killed", false, operator::two),
    area(
        "upgrade",
        "helm upgrade and rollback of the operator restart no broker; a new image, one after the other",
        true,
        operator::upgraded,
    ),
    area("drain", "the node of a pod is drained under load, three times", false, nodes::drained),
    area("node-crashed", "the node of a pod crashes and comes back", false, nodes::crashed),
    area(
        "node-partitioned",
        "the node of a pod is off the network and comes back",
        false,
        nodes::partitioned,
    ),
    area(
        "three-pods",
        "a killed pod, a roll, a bad image, a partition and drains stop clients of three pods for less than 3 s",
        false,
        three_pods::disturbed,
    ),
    area(
        "three-maintained",
        "the same for new certificates, an operator that is killed while pods come and go, a chart upgrade and its rollback",
        false,
        three_pods::maintained,
    ),
    area(
        "node-lost",
        "one of three nodes is lost for good, and its pod is replaced under load",
        false,
        node_lost::replaced,
    ),
    area(
        "quorum-lost",
        "two of three volumes are lost, and the third founds a new cluster",
        false,
        quorum::lost,
    ),
    area("backup", "backups under load to a volume and to S3, and restores", false, backup::restored),
    area("move", "a FIFO queue and its dead letters move to another Broker and namespace under load, while pods are killed", false, moving::moved),
area("volume-kept", "the volume of a deleted namespace is bound again", false, kept_volume::bound_again),
    area(
        "topics",
        "an endpoint goes away, a pod is killed, messages are parked and redriven: every message arrives",
        true,
        topics::run,
    )
    .sharing(),
    area(
        "replay",
        "a second team subscribes from an hour ago while publishes go on: every message arrives once, in order",
        true,
        replay::run,
    )
    .sharing(),
    area(
        "on-call",
        "`kubectl cmq` peeks, redrives and opens the console with only the on-call role; people sign in",
        true,
        on_call::run,
    )
    .sharing(),
    area("undo", "a FIFO queue is purged under load, and the purge is undone", true, undo::run).sharing(),
    area(
        "consent",
        "a Queue loses spec.broker under load: keys and replicas stay",
        true,
        slips::block_vanishes,
    )
    .sharing(),
    area(
        "lost-ca",
        "the CA's Secret is deleted under load, restored, and replaced with overlap",
        false,
        slips::ca_is_lost,
    )
    .sharing(),
    area(
        "rename",
        "a Queue, a Topic and a Subscription are renamed under load: no failed call",
        true,
        slips::renamed,
    )
    .sharing(),
    area(
        "rename-own",
        "a renamed Queue keeps its own pods: no failed call",
        true,
        slips::renamed_with_own_broker,
    )
    .sharing(),
    area(
        "helm-wait",
        "each kind is renamed by `helm upgrade --wait`, and failed releases are rolled back: no failed call",
        true,
        helm_wait::run,
    ),
    area(
        "class-quota",
        "a quota refuses the volumes of another class: the old ones stay until there is room",
        true,
        policies::class_under_quota,
    ),
    area(
        "policies",
        "the status quotes a LimitRange; the example policy refuses open Brokers",
        true,
        policies::refusals,
    ),
    area("deletion", "each deletion policy of queues and of volumes", true, deletion::policies).sharing(),
    area(
        "spared",
        "an orphaned queue is taken back; a client's queue holds up the deletion of its volumes",
        false,
        deletion::spared,
    ),
    area("namespace", "a namespace with a full queue is deleted", true, deletion::namespace).sharing(),
    area(
        "watch-namespaces",
        "one of two watched namespaces is deleted; the other is looked after, also after a restart",
        false,
        deletion::watched_namespace,
    ),
];

const fn area(name: &'static str, what: &'static str, core: bool, run: fn(&Scene<'_>) -> Result<()>) -> Area {
    Area { name, what, core, shares: false, run }
}

impl Area {
    const fn sharing(self) -> Self {
        Self { shares: true, ..self }
    }
}
