//! Annotations by which a user tells the operator something that is no lasting part of what is wanted.

/// The operator writes nothing but status.
pub const PAUSED: &str = "cmq.dev/paused";
/// Has the operator look at the object now.
pub const RECONCILE_AT: &str = "cmq.dev/reconcile-at";
/// Restarts the pods.
pub const RESTART_AT: &str = "cmq.dev/restart-at";
/// Ends a deletion that waits.
pub const FORCE_DELETE: &str = "cmq.dev/force-delete";
/// Takes over what exists already.
pub const ADOPT: &str = "cmq.dev/adopt";
/// Lets Queues of other namespaces take over what is on a Broker.
pub const MAY_ADOPT: &str = "cmq.dev/may-adopt";
/// Renews the authority and the certificates.
pub const ROTATE_CERTIFICATES: &str = "cmq.dev/rotate-certificates";
/// Gives up the data of all pods.
pub const REPLACE_VOLUME: &str = "cmq.dev/replace-volume";
/// Ends the time in which an upgrade can be rolled back.
pub const FINISH_UPGRADE: &str = "cmq.dev/finish-upgrade";
/// Founds a new cluster on one surviving volume.
pub const FORCE_NEW_CLUSTER: &str = "cmq.dev/force-new-cluster";
/// Consents to the removal of fields that protect access or messages.
pub const ALLOW_REMOVAL: &str = "cmq.dev/allow-removal";
/// Names the own Broker of a Queue.
pub const BROKER_NAME: &str = "cmq.dev/broker-name";
/// Lets the backups and restores of Brokers run as a ServiceAccount.
pub const BACKUPS_OF: &str = "cmq.dev/backups-of";

/// One annotation, as users are told of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Annotation {
    /// Its name.
    pub name: &'static str,
    /// The kinds that it does something on.
    pub kinds: &'static [&'static str],
    /// What it is set to.
    pub value: &'static str,
    /// What it does.
    pub effect: &'static str,
}

/// Every annotation that users set.
pub const ALL: &[Annotation] = &[
    Annotation {
        name: PAUSED,
        kinds: &["Broker", "Queue", "Topic", "Subscription"],
        value: "\"true\"",
        effect: "the operator changes only the status; deleting still works",
    },
    Annotation {
        name: RECONCILE_AT,
        kinds: &["Broker", "Queue", "Topic", "Subscription"],
        value: "any new text",
        effect: "the operator looks at this object at once",
    },
    Annotation {
        name: FORCE_DELETE,
        kinds: &["Broker", "Queue", "Topic", "Subscription"],
        value: "\"true\"",
        effect: "deletes the object at once, even if a queue is not empty, a Broker has queues, or pods do not answer; what \
                 cannot be deleted stays",
    },
    Annotation {
        name: ADOPT,
        kinds: &["Broker", "Queue", "Topic"],
        value: "\"true\"",
        effect: "uses what has this name already: the volumes or the queue that another object has left, or what a client created; also takes a \
                 name that another namespace has given up",
    },
    Annotation {
        name: MAY_ADOPT,
        kinds: &["Broker", "Queue"],
        value: "namespaces with queue names, such as \"team-a/orders,team-a/bills\"",
        effect: "lets a Queue of that namespace take over the queue of that name on this Broker, with cmq.dev/adopt",
    },
    Annotation {
        name: RESTART_AT,
        kinds: &["Broker", "Queue"],
        value: "any new text",
        effect: "restarts the pods, one at a time",
    },
    Annotation {
        name: ROTATE_CERTIFICATES,
        kinds: &["Broker", "Queue"],
        value: "any new text",
        effect: "replaces the internal certificates; with an empty tls.client, clients must load ca.crt again",
    },
    Annotation {
        name: REPLACE_VOLUME,
        kinds: &["Broker", "Queue"],
        value: "the numbers of all pods, such as \"0\" or \"0,1,2\"",
        effect: "lets the Broker begin anew, once, after the volumes of all its pods were lost; their messages are lost too",
    },
    Annotation {
        name: FINISH_UPGRADE,
        kinds: &["Broker", "Queue"],
        value: "the version of the broker, such as \"0.2.0\"",
        effect: "finishes the upgrade as soon as all pods run this version: its new features work, and it cannot be rolled back",
    },
    Annotation {
        name: FORCE_NEW_CLUSTER,
        kinds: &["Broker", "Queue"],
        value: "a volume id from the message of QuorumLost",
        effect: "founds a new cluster on that volume, once, after most volumes were lost; what only the lost ones had is gone",
    },
    Annotation {
        name: ALLOW_REMOVAL,
        kinds: &["Broker", "Queue", "Topic", "Subscription"],
        value: "fields from the message of ConsentRequired, such as \"access,tls.client\"",
        effect: "lets a spec take effect at once that leaves out or lowers these fields; each consent counts once",
    },
    Annotation {
        name: BROKER_NAME,
        kinds: &["Queue"],
        value: "the name of a Broker",
        effect: "names the Queue's own Broker, so that a renamed Queue keeps the pods, volumes and address of its predecessor",
    },
    Annotation {
        name: BACKUPS_OF,
        kinds: &["ServiceAccount"],
        value: "names of Brokers of its namespace, such as \"orders,payments\"",
        effect: "lets these Brokers name it in serviceAccountName of backup and restore",
    },
];

/// The annotations of a kind as running text, for `kubectl explain`.
pub(crate) fn text(kind: &str) -> String {
    let of_kind = ALL.iter().filter(|annotation| annotation.kinds.contains(&kind));
    let lines = of_kind.map(|Annotation { name, value, effect, .. }| format!("{name} ({value}): {effect}."));
    let own = match kind {
        "Queue" => "; those about pods and volumes are for a Queue with a Broker of its own",
        _ => "",
    };
    format!("Annotations that the operator follows{own}:\n\n{}", lines.collect::<Vec<_>>().join("\n\n"))
}
