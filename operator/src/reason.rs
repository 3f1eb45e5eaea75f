//! Every reason that a condition or an event gives, what it means and what a person can do. Names never change within an API
//! version.

/// How a remedy begins that asks nothing of a person.
const NO_ACTION: [&str; 2] = ["Wait.", "Nothing to do."];

/// Makes [`Reason`] of a table of names, meanings and remedies.
macro_rules! reasons {
    ($($name:ident: $meaning:literal => $remedy:literal,)+) => {
        /// Why a condition is as it is.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub(crate) enum Reason {
            $(#[doc = $meaning] $name,)+
        }

        impl std::fmt::Display for Reason {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.as_str())
            }
        }

        impl Reason {
            /// Every reason, in the order of the table for users.
            pub(crate) const ALL: &[Self] = &[$(Self::$name,)+];

            /// The name as it stands in a condition.
            pub(crate) const fn as_str(self) -> &'static str {
                match self { $(Self::$name => stringify!($name),)+ }
            }

            /// What it means.
            pub(crate) const fn meaning(self) -> &'static str {
                match self { $(Self::$name => $meaning,)+ }
            }

            /// What a person can do.
            pub(crate) const fn remedy(self) -> &'static str {
                match self { $(Self::$name => $remedy,)+ }
            }

            /// The reason of this name, as it stands in a condition.
            pub(crate) fn named(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|reason| reason.as_str() == name)
            }

            /// Whether a person must do something about it.
            pub(crate) fn needs_a_person(self) -> bool {
                !NO_ACTION.iter().any(|nothing| self.remedy().starts_with(nothing))
            }
        }
    };
}

reasons! {
    Serving: "The Broker serves calls. `AllReplicasReady` says whether every pod does."
        => "Nothing to do.",
    Starting: "Pods are being created, or are starting."
        => "Wait. If a pod does not start, `kubectl describe pod` says why.",
    PodsNotReady: "Some pods do not serve."
        => "The message names them; `kubectl describe pod` and `kubectl logs` say why.",
    MemberUnreachable: "The node of a pod does not answer. The pod may still run there, so it is not replaced."
        => "Bring the node back. If it is off for good, taint it with node.kubernetes.io/out-of-service=nodeshutdown:NoExecute.",
    Unschedulable: "No node can run a pod."
        => "Free or add nodes, or change spec.resources or spec.placement. The scheduler's message says what is missing. If the Broker's old pods use the capacity, set spec.stopped to true and then to false.",
    ImagePullFailed: "A node cannot pull the image of the broker."
        => "Correct spec.image or spec.imagePullSecrets, or push the image to the registry.",
    CrashLooping: "A broker exits soon after each start."
        => "`kubectl logs --previous` says why.",
    ReplicasSpread: "No node and no zone has a majority of the replicas."
        => "Nothing to do.",
    MajorityOnOneNode: "One node has enough pods to hold a majority of the replicas of a shard."
        => "Add a node, set spec.placement.spread to Require, and move a pod: see docs/operate.md#spread-over-nodes-and-zones.",
    MajorityInOneZone: "One zone has a majority of the replicas. The Broker survives the loss of a node, but not of that zone."
        => "To survive the loss of a zone, run the pods in three zones.",
    ZonesUnknown: "No node has a majority of the replicas, but the zones of the pods are unknown."
        => "Label the nodes with topology.kubernetes.io/zone. Before Kubernetes 1.35, the operator also needs the right to get nodes.",
    TwoReplicas: "Two replicas are no safer than one: only one of them votes. Fault tolerance needs three."
        => "Set spec.replicas to 3.",
    BackupScheduled: "A CronJob backs up the Broker on the schedule of spec.backup."
        => "Nothing to do.",
    BackupOnDemand: "spec.backup has no schedule. `kubectl create job --from=cronjob/BROKER-cmq NAME` makes a backup."
        => "Nothing to do.",
    BackupSuspended: "The schedule starts no backup, because spec.backup.suspend is true or the pods are stopped."
        => "Nothing to do.",
    BackupFailed: "The last attempt to make a backup failed. Clients are served as before."
        => "Remove the cause that the message names. `kubectl create job --from=cronjob/BROKER-cmq NAME` tries again at once.",
    ClaimMissing: "A PersistentVolumeClaim that the spec names does not exist."
        => "Create the PersistentVolumeClaim. The operator sees it within a minute.",
    RestoreFailed: "The restore from spec.restore failed. No pod serves until it succeeds."
        => "The message says why. Correct spec.restore, or remove it to begin without messages.",
    Stopped: "spec.stopped is true: no pod runs, and the volumes stay."
        => "Set spec.stopped to false to start the pods again.",
    Paused: "The object is paused, so the operator does not change it."
        => "Remove the annotation cmq.dev/paused, or the deprecated spec.paused of the Broker.",
    RollingOut: "The operator updates the pods, one at a time."
        => "Wait.",
    Changing: "The operator is applying a change of the spec to the pods."
        => "Wait.",
    ApiServerFails: "The API server fails or answers too slowly, so the operator cannot finish its changes. It keeps trying."
        => "Wait. If this lasts, look for admission webhooks that do not answer, and for limits of API Priority and Fairness.",
    Scaling: "The Broker is adding or removing pods, adding shards, or copying messages between pods. It serves clients meanwhile."
        => "Wait. If this lasts, the message says what the operator waits for.",
    TooFewShards: "The Broker has fewer shards than pods, so it cannot use the full capacity of all pods."
        => "Raise spec.shards to spec.replicas, after reading docs/cluster.md#more-shards.",
    AddingShards: "The operator is about to add shards, which you cannot remove later. With several shards, a send with cmq.completes to a queue with message groups can fail."
        => "If a send with cmq.completes gets UnsupportedOperation, send without it and then delete the finished message.",
    TooManyShards: "With the shards of the spec, the queues would not fit into the memory of the pods. The Broker keeps its shards."
        => "Raise the memory in spec.resources to what the message says, or set spec.shards back.",
    MemoryTooLow: "The queues would not fit into the memory limit of the spec. The pods serve as before."
        => "Raise the memory in spec.resources to what the message says, or take the change back.",
    ChangeReverted: "Somebody edited a Broker that a Queue owns, and the operator reverted the edit."
        => "Change spec.broker of the Queue, or use `kubectl scale queue`.",
    RolloutStuck: "A pod did not serve after a change. The pods are back at the last revision that worked."
        => "Correct the spec. The message says what was wrong with the pod.",
    UpgradeWaits: "The operator will upgrade the pods when all of them are ready. It may upgrade other Brokers first."
        => "Wait. If this lasts, a pod or another Broker is stuck: `kubectl get brokers -A` shows which.",
    UpgradeFinished: "The annotation cmq.dev/finish-upgrade finished an upgrade. You can no longer roll back the pods."
        => "Nothing to do.",
    Resizing: "The operator is expanding or replacing the volumes, one at a time."
        => "Wait. If this lasts, the events of the PersistentVolumeClaim say why.",
    ResizeRefused: "The storage class cannot grow volumes."
        => "Set spec.storage.size back, or scale to 3 pods: then each gets a new volume. To raise a cap, set CMQ_VOLUME_CAP in podTemplate.",
    ShrinkRefused: "spec.storage.size is smaller than the volumes, or than their data needs. Volumes never shrink."
        => "Set spec.storage.size to what the message says, or scale to 3 pods: then each gets a new volume.",
    ClassRefused: "The volumes have a different storage class from the one in the spec."
        => "Set spec.storage.storageClassName back, or scale to 3 pods: then each gets a new volume.",
    ClassMissing: "The storage class that the spec asks for does not exist. The volumes stay as they are."
        => "Correct spec.storage.storageClassName, or create the StorageClass.",
    VolumePending: "A PersistentVolumeClaim has no volume yet."
        => "Wait. If this lasts, the events of the PersistentVolumeClaim say why.",
    VolumeDeleted: "A PersistentVolumeClaim that a pod uses is being deleted. Its data is deleted when the pod stops."
        => "The message says how to keep the messages.",
    VolumesRetained: "Volumes with this Broker's name hold data that another object has left, or that the new spec would put at risk."
        => "Set the annotation cmq.dev/adopt to \"true\" to use this data, or delete the PersistentVolumeClaims.",
    VolumeLost: "The volume of a pod is empty, has an old state, or belongs to another Broker."
        => "Bring the right volume back. If its data is lost, do what the message says.",
    QuorumLost: "Too many pods have lost their volumes. The others still have messages, but cannot serve without a majority."
        => "Delete no other claim. Bring the lost volumes back, or set the annotation cmq.dev/force-new-cluster as the message says: see docs/recover.md#lost-quorum.",
    NewClusterForced: "The annotation cmq.dev/force-new-cluster restarts a surviving pod as the first member of a new cluster."
        => "Wait. The log of that pod says what it has kept.",
    StorageReady: "Every volume has the size that the spec asks for."
        => "Nothing to do.",
    DiskFull: "A broker refuses sends because its volume is nearly full."
        => "Receive and delete messages, or raise spec.storage.size.",
    DataDamaged: "A broker has found damaged data on its volume. It still serves, but may exit when it needs that data."
        => "Follow the steps in the message soon.",
    NameConflict: "The operator must create an object whose name is in use."
        => "Choose another name. If the object in the way is a leftover and no Broker, you can delete it instead.",
    Invalid: "The spec is invalid."
        => "Correct the field that the message names.",
    SecretMissing: "A Secret that the spec names does not exist, or does not have the key."
        => "Create the Secret. The operator sees it within a minute.",
    SecretInvalid: "A Secret has invalid data."
        => "Correct the Secret. The message says what is wrong.",
    CallsNotChecked: "The spec closes the Broker, but pods that started earlier still accept unsigned calls."
        => "This ends when the operator has updated all pods. If it lasts, the Broker's other conditions say why.",
    PolicyNotEnforced: "The pods do not enforce the spec's serviceAccounts, deny, quotas, naming, audit, people or push.paused. They run without these settings, or the operator stops them if anybody could call them."
        => "The message says why. If the image does not know a setting, change or remove spec.image.",
    IssuerUnavailable: "The operator cannot read the public keys of ServiceAccount tokens, or brokers cannot use one. Pods keep the keys that they have. A pod without any key does not start."
        => "If the message names a key, replace that key of the API server. Otherwise bind the ClusterRole system:service-account-issuer-discovery to the operator. The --service-account-issuer of the API server must be an https URL.",
    KindNotInstalled: "The spec needs a kind of object that is not installed in this cluster."
        => "Install the project that provides this kind (Prometheus Operator or cert-manager), or remove the field.",
    CertificatesPending: "The certificates have not been issued yet."
        => "Wait. If cert-manager issues them, the events of the Certificate say more.",
    CertificatesRotating: "The operator is rotating the certificates. No pod restarts."
        => "Wait. The rotation needs all pods to be ready, and with cert-manager all Certificates. Until then, the old certificates stay valid.",
    CertificatesNotRotated: "You asked for a rotation, but the operator cannot rotate internal certificates that cert-manager issues."
        => "Give the issuer a new CA, as docs/security.md#cert-manager says, and remove the annotation cmq.dev/rotate-certificates.",
    CertificatesValid: "Certificates are in use, and are renewed automatically."
        => "Nothing to do.",
    CertificateExpired: "A certificate has expired, so new connections to its port fail."
        => "Renew the Secret of spec.tls.client.secretRef. If cert-manager issues it, the events of the Certificate say why it did not.",
    BrokerUnreachable: "The operator cannot reach the admin API of a pod."
        => "The message has the last error. Check the pod, the NetworkPolicies and the certificates.",
    InUse: "The deletion waits, because other objects use this one."
        => "First delete what the message names, or set the annotation cmq.dev/force-delete to \"true\".",
    Deleting: "The object is being deleted."
        => "Wait.",
    OtherOperator: "Another installation of the operator manages this Broker, and keeps it for as long as that installation runs."
        => "If both run, change watchNamespaces so that they share no namespace. If the first is gone, wait 2 to 17 minutes.",
    Forbidden: "The operator lacks a permission."
        => "Give it the permission that the message names. The roles of the chart have all permissions.",
    QuotaExceeded: "A quota of the namespace is used up."
        => "Delete what nobody needs, or raise the quota that the message names: a ResourceQuota, or one in the quotas of the Broker.",
    Refused: "The API server refused an object that the spec needs."
        => "Correct the spec, or the LimitRange or admission policy that the message names. spec.commonMetadata adds labels and annotations.",
    ForceDeleted: "The annotation cmq.dev/force-delete deleted the object. A Queue's own Broker is deleted too, and so are its volumes if storage.deletionPolicy is Delete."
        => "Nothing to do.",

    Declared: "The queue or topic is on the broker as declared."
        => "Nothing to do.",
    Answering: "The broker answers the operator."
        => "Nothing to do.",
    BrokerNotFound: "The Broker of the queue or topic does not exist."
        => "Wait. If this lasts, create the Broker, or correct spec.brokerRef.",
    BrokerNotReady: "No pod of the Broker serves."
        => "Wait.",
    BrokerStopped: "The Broker is stopped. The queue and its messages are kept."
        => "Set spec.stopped of the Broker to false, or spec.broker.stopped of the Queue that made it.",
    BrokerDeleting: "The Broker is being deleted."
        => "Wait. If the Broker says InUse, delete its Queues and Topics too, or see docs/recover.md#a-broker-was-deleted-by-mistake.",
    BrokerBusy: "The broker is overloaded. The operator retries."
        => "Wait.",
    BrokerRefused: "The broker refused a call of the operator."
        => "The message says why. If this lasts, compare the versions of operator and broker.",
    NamespaceNotAllowed: "The Broker does not serve objects of this namespace."
        => "Ask the owner of the Broker to add the namespace to spec.allowedNamespaces.",
    QueueExists: "A client has created a queue with this name, or another object has left it, so the operator leaves it alone."
        => "Set the annotation cmq.dev/adopt to \"true\" to take the queue over with its messages, or delete it as a client.",
    OtherQueueDeclares: "Another Queue object declares a queue with this name, or declared it in the backup that the Broker was restored from."
        => "Choose another spec.queueName. To finish a rename, delete the old Queue. After a restore, create the Queue with the name and in the namespace that it had.",
    AdoptionNotAllowed: "A queue with this name exists. This Queue may not adopt it, because it is not in the Broker's namespace."
        => "Ask the owner of the Broker to add NAMESPACE/QUEUE-NAME to its annotation cmq.dev/may-adopt, or choose another spec.queueName.",
    TooManyQueues: "The Broker has as many queues as it can hold."
        => "Delete queues that nobody needs, or name another Broker.",
    NameClosed: "A queue of this name was deleted a moment ago, and the name cannot be used again yet."
        => "Wait.",
    DeadLetterQueueMissing: "The dead-letter queue of the spec does not exist. The queue keeps its previous dead-letter queue, if it had one."
        => "Correct spec.deadLetter.queueRef, or create that Queue. If it is being deleted, see docs/recover.md#a-queue-was-deleted-by-mistake.",
    DeadLetterOnOtherBroker: "The dead-letter queue is on another Broker."
        => "Name a dead-letter queue of the same Broker.",
    DeadLetterChain: "The brokers refuse this chain of dead-letter queues: it closes a cycle."
        => "Remove spec.deadLetter from one of the queues.",
    DeadLetterCycle: "The chain of dead-letter queues leads back to this queue."
        => "Remove spec.deadLetter from one of the queues.",
    DeadLetterSources: "Too many queues use this dead-letter queue."
        => "Name another dead-letter queue.",
    DeadLetterTypeMismatch: "A queue and its dead-letter queue must both be FIFO, or both be standard queues."
        => "Name a dead-letter queue of the same type.",
    VisibilityTimeoutShort: "Consumers need longer for some messages than the visibility timeout, so these are delivered again."
        => "Set spec.visibilityTimeoutSeconds to more than the message says, or let consumers extend the timeout while they work.",
    BindingPending: "The operator has not written the binding Secret yet."
        => "Wait.",
    BindingWithoutKey: "The Broker has no access key for this namespace, so the binding Secret has none."
        => "Ask the owner of the Broker to add an access key for this namespace alone.",
    ServiceAccountsOff: "spec.bindingCredentials is ServiceAccount, but the Broker does not accept tokens. The binding Secret is not written."
        => "Ask the owner of the Broker to set access.serviceAccounts, or remove spec.bindingCredentials.",
    GrantsNotEnforced: "The object has grants, but they restrict nobody, because its Broker is open or has only generated keys."
        => "Ask the owner of the Broker to set access.serviceAccounts, or remove spec.grants.",
    NotEmpty: "The queue will be deleted when it is empty. Until then it refuses sends."
        => "To finish the deletion, receive or purge the messages, or set spec.deletionPolicy to Delete.",
    Drained: "The source has no ready, in-flight or delayed messages."
        => "Nothing to do.",
    SourceMoving: "The source has messages, or the broker has not counted them yet."
        => "Wait.",
    SourceFailing: "The broker cannot reach the source, the source refuses the key, or the queue refuses a message. The messages stay at the source."
        => "Remove the cause that the message names. The broker then continues by itself.",
    SourceNotAgreed: "The Queue of spec.source.queueRef does not exist, does not name this one in spec.drainTo, or its key is not in force yet."
        => "Wait. If this lasts, ask the owner of that Queue. If the move is over, remove spec.source.",
    DrainAllowed: "The Queue of spec.drainTo may take all messages."
        => "Nothing to do.",
    AwaitsDrain: "The deleted Queue has spec.drainTo, so it refuses sends and stays until it is empty."
        => "Wait. If this lasts, read the condition SourceDrained of the other Queue. Without spec.drainTo, spec.deletionPolicy applies again.",
    BrokerGone: "The operator deleted the object but could not tell its broker, which is deleted, stopped or unreachable."
        => "Nothing to do.",
    NamespaceGone: "The object was deleted with its namespace. What it declared may still be on the broker."
        => "Nothing to do.",
    Withdrawn: "The queue, topic or subscription was deleted from the broker."
        => "Nothing to do.",
    Retained: "The object was deleted. Its queue stays on the broker, until the same manifest takes it back. A topic or subscription stays if it has undelivered messages and the deletion cannot wait for them."
        => "Nothing to do.",
    Adopted: "The object adopted a queue that already existed on the broker."
        => "Nothing to do.",
    DriftCorrected: "Somebody changed the queue on the broker, and the operator restored the declared settings."
        => "If it happens again, find out who changes it.",

    EngineWaits: "The engine version of the Broker is below 5, or below 6 for a Queue with receivesPerSecond, source or drainTo, a Topic with archive or a Subscription with replay. Its queues and topics serve, but the operator changes only their grants. Below 5 it deletes only those of a deleted namespace."
        => "Upgrade the Broker, or finish its upgrade: see docs/upgrade.md#from-older-releases.",
    TopicExists: "A client already created a topic with this name, so the operator leaves it alone."
        => "Delete it as a client, or choose another name. A Topic in the Broker's namespace takes it over if the annotation cmq.dev/adopt is \"true\".",
    OtherTopicDeclares: "Another Topic object declares a topic of this name on the Broker."
        => "Choose another spec.topicName. To finish a rename, delete the old Topic.",
    LimitReached: "The Broker or the topic cannot take more topics or subscriptions."
        => "Delete unused ones, or lower spec.maxMessageBytes of the Topic if the message names that limit.",
    Delivering: "The subscription is active, and its deliveries succeed."
        => "Nothing to do.",
    DeliveryPaused: "spec.paused, or push.paused of the Broker, is true, so messages wait in the backlog."
        => "Set it to false within 14 days.",
    TopicMissing: "The Topic of the subscription does not exist, or is not ready."
        => "Wait. If this lasts, create the Topic, or read its status.",
    SubscriberNotAllowed: "The Topic does not accept Subscriptions from this namespace."
        => "Ask the owner of the Topic to add the namespace to spec.subscribers.",
    QueueMissing: "The target or dead-letter queue of the subscription does not exist, is not ready, or is being deleted."
        => "Create the Queue in the namespace of the Subscription, or read its status.",
    QueueOnOtherBroker: "The target or dead-letter queue is on another Broker than the Topic."
        => "Name a Queue that is on the Broker of the Topic.",
    ArchiveMissing: "The Subscription has a new spec.replay, and its Topic has no archive. Until it has, the spec is not in force."
        => "Set spec.archive of the Topic, or remove spec.replay.",
    ReplayFailed: "The latest replay has ended early, so the subscription may lack messages of its span."
        => "Order another replay, by a new spec.replay or by `cmq replay TOPIC/SUBSCRIPTION --since TIME`. status.replay shows how far this one came. To accept the gap, run that command with `--stop` instead.",
    QueueFull: "The target queue has no room, or its size limit is too small for a message."
        => "Consume the queue, or raise its spec.maxMessages or spec.maxMessageBytes.",
    EndpointFailing: "The endpoint cannot be reached, or does not respond with 2xx. Messages wait and are retried."
        => "Repair the endpoint, or correct spec.http. Delivery resumes by itself.",
    EndpointNotAllowed: "The broker may not connect to the endpoint, or cannot use its URL, CA or credentials."
        => "Correct spec.http. A Service of this namespace is NAME.NAMESPACE.svc; other private addresses need spec.push.allowedNetworks of the Broker.",
    BacklogFull: "The backlog of the subscription is full. It blocks the Topic: publishes that match it fail."
        => "Repair the target, and run `cmq redrive TOPIC/SUBSCRIPTION` if messages are parked. If it may miss messages, set spec.whenBacklogFull: Suspend of the Topic, or delete the Subscription.",

    MessagesParked: "The subscription could not deliver some messages, and parks them for up to 14 days."
        => "Remove the cause, which `cmq peek TOPIC/SUBSCRIPTION` shows. Then `cmq redrive TOPIC/SUBSCRIPTION` sends them again.",
    Suspended: "The backlog of the subscription is full, so it misses new messages. status.missed counts them."
        => "Repair the target, or set spec.deadLetter. The subscription gets messages again when it has room.",
    Abandoned: "The target has been missing or failing for a day. When the backlog has used up its share of the volume, publishes fail. Another namespace's subscription is suspended instead, and so is any with whenBacklogFull: Suspend."
        => "Repair the target, or delete the Subscription with spec.deletionPolicy: Delete.",
    Draining: "The subscription will be deleted when no message waits or is parked."
        => "Repair the target if it fails. `cmq redrive TOPIC/SUBSCRIPTION` sends parked messages again, and `cmq purge TOPIC/SUBSCRIPTION` drops them. A backlog refills until the publishers stop. To drop all messages, set spec.deletionPolicy to Delete.",
    MessagesDropped: "A deletion dropped the messages of a queue or subscription, or a shorter retention took effect. The event says how many."
        => "If a deletion was a mistake, `cmq undo` brings them back: see docs/undo.md.",
    BrokerTooOld: "The pods run a release before 0.5.0, so the operator does not roll them to its own. They serve as before."
        => "Set spec.image to the image of 0.5.0, finish that upgrade, and remove spec.image. Or, without spec.image, set spec.stopped to true, and to false when the pods are gone. See docs/upgrade.md#from-older-releases.",
    ConsentRequired: "A change would drop messages or copies, remove a protection, or close an open Broker. It waits for consent, or for the grace period that the message names."
        => "If fields were dropped by mistake, restore them: see docs/gitops.md#consent.",
    HandedOver: "The object was renamed. Its successor has taken over the queue, topic or subscription."
        => "Nothing to do.",
    Renaming: "Another object of this namespace has the name, and hands its messages over when it is deleted."
        => "Wait. If both objects are meant to stay, give the new one another queueName or topicName.",
    RenameWaits: "The object was deleted by a rename, which was then taken back. It serves as before."
        => "Finish the rename: create the new object again. See docs/gitops.md#take-a-rename-back.",
    RenameMissed: "A Queue was replaced by one with the same queueName on another Broker, which did not get its messages."
        => "Consume or drop the old messages: see docs/gitops.md#a-missed-rename.",
    OtherSubscriptionDeclares: "Another Subscription of this namespace delivers the same messages to the same target."
        => "Delete one of the two. If that is the older one, the newer takes over with its backlog.",
    RevocationPaused: "The object is paused, so callers may still have access that you removed from its spec."
        => "Remove the annotation cmq.dev/paused, or the deprecated spec.paused of the Broker.",
    TickRefused: "A schedule cannot store the tick that is due. It is retried until its deadline."
        => "Remove the cause that the message names: see docs/queues.md#missed-ticks.",
    TicksMissed: "Ticks of a schedule were not stored before their deadline. status.schedules counts them."
        => "Send the messages yourself if they are still needed: see docs/queues.md#missed-ticks.",
    BackupStale: "No backup has succeeded within spec.backup.maxAgeSeconds. Clients are served as before."
        => "Check spec.backup.schedule, spec.backup.suspend and the events of the CronJob. `kubectl create job --from=cronjob/BROKER-cmq NAME` makes a backup.",
    AuthorityMissing: "The Secret of the Broker's CA is missing or invalid. Pods keep their certificates, but the operator cannot call them."
        => "Restore the Secret, or rotate with overlap: set the annotation cmq.dev/rotate-certificates to a new value. See docs/security.md#a-lost-ca.",
    AuthorityReplaced: "A new CA replaces a lost one. ca.crt has both, and pods still present certificates from the lost one."
        => "Let all clients load ca.crt again. Then set the annotation cmq.dev/rotate-certificates to a new value.",
    DeadlineNear: "A certificate was not renewed in time, or clients must load a new CA. status.deadlines has the dates."
        => "Act before the date in the message: see docs/runbooks.md#cmqdeadlinenear.",
    FilterHasBoolean: "The filter compares a message attribute with a boolean, which only an element of a String.Array can be. YAML reads an unquoted NO, on or y as one."
        => "If text was meant, put it in quotes in spec.filterPolicy. Until then, the subscription misses the messages with that text.",
}

impl Reason {
    /// The remedy as a message ends with it: empty if it says nothing.
    pub(crate) fn advice(self) -> &'static str {
        Some(self.remedy()).filter(|remedy| !NO_ACTION.contains(remedy)).unwrap_or_default()
    }

    /// Why the API server refused an object, and its words: who asks, a quota, or what is in it. Nothing for errors that may pass.
    pub(crate) fn of_refusal(error: &kube::Error) -> Option<(Self, String)> {
        let kube::Error::Api(status) = error else { return None };
        let reason = match status.code {
            403 if status.message.contains("exceeded quota") => Self::QuotaExceeded,
            403 if status.message.contains(" cannot ") => Self::Forbidden,
            400 | 403 | 422 => Self::Refused,
            _ => return None,
        };
        Some((reason, status.message.clone()))
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::Reason;

    /// The page for users.
    fn page() -> String {
        let rows = Reason::ALL
            .iter()
            .map(|reason| format!("| `{reason}` | {} | {} |\n", reason.meaning(), reason.remedy()));
        format!(
            "# Reasons\n\n\
             The status of an object gives the reasons for its state. `kubectl get cmq` shows the reason of `Ready`, and \
             `kubectl describe` every\ncondition with a message. Events have the same reasons. Names of reasons do not change within \
             an API version.\n\n\
             | Reason | What it means | What to do |\n|---|---|---|\n{}\n\
             `CMQ_UPDATE=1 cargo test -p cmq-operator --lib reason` writes this page from `operator/src/reason.rs`.\n",
            rows.collect::<String>()
        )
    }

    #[test]
    fn every_reason_is_documented() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/reasons.md");
        if std::env::var_os("CMQ_UPDATE").is_some() {
            std::fs::write(&path, page()).unwrap();
        }
        let written = std::fs::read_to_string(&path).unwrap_or_default();
        assert!(
            written == page(),
            "CMQ_UPDATE=1 cargo test -p cmq-operator --lib reason writes docs/reference/reasons.md"
        );
    }

    #[test]
    fn each_says_what_it_means_and_what_to_do() {
        for reason in Reason::ALL {
            assert!(reason.meaning().ends_with('.'), "{reason}");
            assert!(!reason.remedy().is_empty(), "{reason}");
        }
    }
}
