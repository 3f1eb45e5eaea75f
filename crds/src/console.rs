//! Where the operator puts the console of a Broker, and where `kubectl cmq` finds it.

/// Port of the console listener, on the loopback interface of each pod.
pub const PORT: u16 = 9327;
/// The Secret with the console key of all Brokers in its namespace. The name is fixed because RBAC has no wildcards for
/// names: only so can one role grant this Secret, and no other.
pub const SECRET: &str = "cmq-console";
/// The entry of [`SECRET`] that holds the key.
pub const KEY: &str = "key";
