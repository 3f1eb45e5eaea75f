//! The bounds of every figure, name and collection in the resources, for the schema and the CEL rules. Those of queues are in `cmq-model`.

pub use cmq_model::names::{
    NAMESPACE_LENGTH_MAX, NAMESPACE_PATTERN, OBJECT_NAME_LENGTH_MAX, OBJECT_NAME_PATTERN,
};

/// A closed range of numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds<T> {
    /// The least value allowed.
    pub min: T,
    /// The greatest value allowed.
    pub max: T,
}

impl<T> Bounds<T> {
    const fn new(min: T, max: T) -> Self {
        Self { min, max }
    }
}

/// Characters of a topic's name on the wire (SNS; CMQ allows 64).
pub const TOPIC_NAME_LENGTH_MAX: u32 = 256;
/// Namespaces that a topic lists as publishers, or as subscribers.
pub(crate) const TOPIC_NAMESPACES_MAX: u32 = 256;
/// Filter tags, or binding keys, of a subscription.
pub(crate) const FILTER_ITEMS_MAX: u32 = 5;
/// Characters of a filter tag.
pub(crate) const FILTER_TAG_LENGTH_MAX: u32 = 16;
/// Characters of a binding key.
pub(crate) const BINDING_KEY_LENGTH_MAX: u32 = 64;
/// Characters of an endpoint's URL.
pub const ENDPOINT_LENGTH_MAX: u32 = 2_048;
/// An HTTP or HTTPS URL without user and password.
pub(crate) const ENDPOINT_PATTERN: &str = r"^https?://[^\s/?#@]+([/?]\S*)?$";
/// A time as RFC 3339 writes it. The API server takes further forms and years, which the operator could not read.
pub(crate) const TIME_PATTERN: &str = r"^[12][0-9]{3}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-5][0-9](\.[0-9]{1,9})?(Z|[+-][01][0-9]:[0-5][0-9])$";
/// Concurrent requests to an endpoint.
pub(crate) const MAX_CONCURRENCY: Bounds<i32> = Bounds::new(1, 1_000);

/// Entries of a Broker's deny list.
pub(crate) const DENIED_MAX: u32 = 1_024;
/// Characters of a client id, claim, scope or group in a Broker's `people`.
pub(crate) const PEOPLE_NAME_LENGTH_MAX: u32 = 256;
/// Characters of its CA bundle, and of its key set.
pub(crate) const PEOPLE_DOCUMENT_LENGTH_MAX: u32 = 65_536;
/// The URL of an issuer of OpenID Connect.
pub(crate) const ISSUER_PATTERN: &str = r"^https://[^\s/?#@]+(/[^\s?#]*)?$";
/// Quotas of a Broker.
pub(crate) const QUOTAS_MAX: u32 = 1_024;
/// Queues that a quota allows.
pub(crate) const QUOTA_QUEUES: Bounds<i32> = Bounds::new(0, 1_000_000);
/// Messages per second that a quota allows.
pub(crate) const QUOTA_SENDS_PER_SECOND: Bounds<i32> = Bounds::new(1, 1_000_000_000);

/// Pods of a Broker: a cluster of brokers has no more members.
pub const REPLICAS: Bounds<i32> = Bounds::new(1, 9);
/// Pods that store each message: an even number is no safer than the one below it.
pub const REPLICATION_FACTORS: [i32; 2] = [3, 5];
/// Shards of a Broker; they are few by design, never one for a queue.
pub(crate) const SHARDS: Bounds<i32> = Bounds::new(1, 64);
/// Write operations a second that a volume is said to sustain.
pub(crate) const STORAGE_IOPS: Bounds<i32> = Bounds::new(10, 1_000_000);
/// Seconds before a queue can be purged again, or the name of a deleted queue can be reused.
pub(crate) const CLOSED_SECONDS: Bounds<i32> = Bounds::new(0, 60);
/// Backups of a Broker that are kept.
pub(crate) const BACKUPS_KEPT: Bounds<i32> = Bounds::new(1, 10_000);
/// Seconds until the last backup is stale. A CronJob runs once a minute at most.
pub(crate) const BACKUP_AGE_SECONDS: Bounds<i32> = Bounds::new(60, 366 * 86_400);
/// Public keys that a backup is encrypted to.
pub(crate) const AGE_RECIPIENTS_MAX: u32 = 8;
/// Characters of such a key.
pub(crate) const AGE_RECIPIENT_LENGTH: u32 = 62;
/// An X25519 public key of age, in Bech32. A private key does not match.
pub(crate) const AGE_RECIPIENT_PATTERN: &str = "^age1[02-9ac-hj-np-z]{58}$";

/// Characters of a queue's name on the wire (SQS; CMQ allows 64).
pub const WIRE_NAME_LENGTH_MAX: u32 = 80;
/// What a name on the wire is made of: the union of what CMQ and SQS allow.
pub(crate) const WIRE_NAME_PATTERN: &str = r"^[A-Za-z0-9_-]+(\.fifo)?$";
/// Characters of a Broker's name, so that the names of its children stay inside a DNS label.
pub const BROKER_NAME_LENGTH_MAX: u32 = 45;
/// A DNS label that begins with a letter, which the name of a Service must.
pub const BROKER_NAME_PATTERN: &str = "^[a-z]([-a-z0-9]*[a-z0-9])?$";
/// A namespace, or `*` for all.
pub const NAMESPACE_OR_ALL_PATTERN: &str = r"^(\*|[a-z0-9]([-a-z0-9]*[a-z0-9])?)$";
/// Characters of `NAMESPACE/NAME`.
pub(crate) const IDENTITY_LENGTH_MAX: u32 = NAMESPACE_LENGTH_MAX + 1 + OBJECT_NAME_LENGTH_MAX;
/// `NAMESPACE/NAME` of a ServiceAccount, or `NAMESPACE/*`.
pub const IDENTITY_PATTERN: &str =
    r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?/(\*|[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*)$";
/// Characters of a class of load balancers: a DNS subdomain, `/` and a name.
pub(crate) const LOAD_BALANCER_CLASS_LENGTH_MAX: u32 = 317;
/// A label's key, which a class of load balancers is.
pub(crate) const LOAD_BALANCER_CLASS_PATTERN: &str =
    "^([-.a-z0-9]+/)?[A-Za-z0-9]([-._A-Za-z0-9]*[A-Za-z0-9])?$";
/// Characters of an address range.
pub(crate) const ADDRESS_RANGE_LENGTH_MAX: u32 = 43;
/// An IPv4 or IPv6 address and the length of its prefix.
pub(crate) const ADDRESS_RANGE_PATTERN: &str =
    r"^([0-9]{1,3}(\.[0-9]{1,3}){3}|[0-9a-f]*:[0-9a-f:]*)/[0-9]{1,3}$";
/// Characters of a file's path in a volume.
pub(crate) const FILE_PATH_LENGTH_MAX: u32 = 1_024;
/// Such a path: it never leads upwards, and has no `$`, by which Kubernetes would put variables into it.
pub const FILE_PATH_PATTERN: &str = "^[0-9A-Z_a-z][-.0-9A-Z_a-z]*(/[0-9A-Z_a-z][-.0-9A-Z_a-z]*)*$";
/// Characters of an image reference.
pub(crate) const IMAGE_LENGTH_MAX: u32 = 512;
/// Characters of a size in bytes.
pub(crate) const BYTE_SIZE_LENGTH_MAX: u32 = 16;
/// A size in bytes as a Kubernetes quantity: a whole number with a binary or decimal suffix.
pub const BYTE_SIZE_PATTERN: &str =
    r"^([1-9][0-9]{0,14}|[1-9][0-9]{0,8}\.[0-9]{1,3}|0\.[1-9][0-9]{0,2})(Ki|Mi|Gi|Ti|k|M|G|T)?$";
/// Characters of a resource quantity.
pub(crate) const QUANTITY_LENGTH_MAX: u32 = 32;
/// A Kubernetes quantity that is not negative.
pub const QUANTITY_PATTERN: &str =
    r"^([0-9]+(\.[0-9]*)?|\.[0-9]+)(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei|[eE][+-]?[0-9]+)?$";
/// Bytes of a volume at least: the log, the largest compaction and the ballast file must fit beside the messages.
pub(crate) const STORAGE_BYTES_MIN: u64 = 1 << 30;
/// Characters of a URL in a status.
pub(crate) const ADDRESS_LENGTH_MAX: u32 = 512;
/// Characters of a string that has no bound of its own, such as the value of a label.
pub const STRING_LENGTH_MAX: u32 = 1_024;
/// Entries of a list that has no bound of its own.
pub(crate) const LIST_ITEMS_MAX: u32 = 64;
/// Entries of a map that has no bound of its own.
pub(crate) const MAP_ENTRIES_MAX: u32 = 64;
