//! Flags and environment of the program.

use std::net::SocketAddr;

use clap::{Args, Parser, Subcommand, ValueEnum};
use cmq_crds::bounds::{BROKER_NAME_LENGTH_MAX, NAMESPACE_LENGTH_MAX};

use crate::uninstall::Policy;
use crate::wakes::Key;
use crate::watch::Scope;

/// Run the Kubernetes operator of CMQ. It creates the pods of each Broker, and declares Queues, Topics and Subscriptions on them.
///
/// The operator finds the API server as kubectl does: through its ServiceAccount in a pod, and through KUBECONFIG elsewhere. Every flag has
/// an environment variable.
#[derive(Debug, Parser)]
#[command(version, args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct Cli {
    /// What to do instead of looking after the cluster.
    #[command(subcommand)]
    pub command: Option<Action>,
    /// How to look after the cluster.
    #[command(flatten)]
    pub run: Config,
}

/// What the program does beside looking after the cluster.
#[derive(Debug, Subcommand)]
pub enum Action {
    /// Check that the CRDs are installed, that the operator has its permissions, and that an operator holds the Lease.
    Preflight(Installation),
    /// Prepare an uninstall, or explain why the operator must stay.
    Uninstall {
        /// Which operator it is about.
        #[command(flatten)]
        installation: Installation,
        /// Choose what happens to the objects that the operator manages.
        #[arg(long, value_enum, default_value = "refuse")]
        policy: Policy,
        /// Give up after this many seconds.
        #[arg(long, value_name = "SECONDS", default_value_t = 240)]
        timeout_seconds: u64,
        /// Name the Helm release that is being uninstalled. After a refusal, the command makes it upgradable again.
        #[arg(long, env = "CMQ_OPERATOR_HELM_RELEASE", value_name = "NAME")]
        helm_release: Option<String>,
        /// Name the revision of that Helm release.
        #[arg(long, env = "CMQ_OPERATOR_HELM_REVISION", value_name = "NUMBER", default_value_t = 1)]
        helm_revision: u32,
    },
}

/// Where an operator works, and by what Lease.
#[derive(Clone, Debug, Args)]
pub struct Installation {
    /// Manage only these namespaces, separated by commas. Default: all, which needs permissions on the whole cluster.
    #[arg(long, env = "CMQ_OPERATOR_WATCH_NAMESPACES", value_name = "NAMESPACES", value_delimiter = ',')]
    pub watch_namespaces: Vec<String>,
    /// Keep this RoleBinding in each watched namespace with a finalizer, so that the operator can clean up when the namespace is deleted.
    /// The RoleBinding must refer to a ClusterRole.
    #[arg(long, env = "CMQ_OPERATOR_CLEANUP_BINDING", value_name = "NAME")]
    pub cleanup_binding: Option<String>,
    /// Elect the leader with this Lease. Operators that watch different namespaces need different Leases.
    #[arg(long, env = "CMQ_OPERATOR_LEASE_NAME", value_name = "NAME", default_value = "cmq-operator")]
    pub lease_name: String,
    /// Keep the Lease in this namespace, where the operator runs. Default: the namespace of the ServiceAccount or of KUBECONFIG.
    #[arg(long, env = "CMQ_OPERATOR_NAMESPACE", value_name = "NAMESPACE")]
    pub namespace: Option<String>,
}

impl Installation {
    /// How to reach the API server, and the namespace that the operator runs in.
    ///
    /// # Errors
    /// Neither the environment nor KUBECONFIG names a cluster.
    pub async fn cluster(&self) -> Result<(kube::Config, String), kube::config::InferConfigError> {
        let cluster = kube::Config::infer().await?;
        let namespace = self.namespace.clone().unwrap_or_else(|| cluster.default_namespace.clone());
        Ok((cluster, namespace))
    }

    /// The objects to look after.
    pub fn scope(&self) -> Scope {
        let namespaces = self.namespaces();
        if namespaces.is_empty() { Scope::Cluster } else { Scope::Namespaces(namespaces) }
    }

    /// The namespaces to look after; none: all.
    pub fn namespaces(&self) -> Vec<String> {
        let names = self.watch_namespaces.iter().map(|name| name.trim().to_owned());
        names.filter(|name| !name.is_empty()).collect()
    }
}

/// How the operator looks after the cluster.
#[derive(Clone, Debug, Args)]
pub struct Config {
    /// Where it works, and by what Lease.
    #[command(flatten)]
    pub installation: Installation,
    /// Use this image for Brokers whose spec names none.
    #[arg(long, env = "CMQ_OPERATOR_BROKER_IMAGE", value_name = "IMAGE", required = true)]
    pub broker_image: Option<String>,
    /// Use this pull policy for the broker image. Default: Kubernetes chooses.
    #[arg(long, env = "CMQ_OPERATOR_BROKER_IMAGE_PULL_POLICY", value_name = "POLICY", ignore_case = true)]
    pub broker_image_pull_policy: Option<PullPolicy>,
    /// Let the cluster choose the user and group ids of broker and backup pods, as OpenShift requires.
    #[arg(long, env = "CMQ_OPERATOR_OPENSHIFT", value_name = "on|off", default_value = "off")]
    pub openshift: Switch,
    /// Serve /livez, /readyz and /metrics on this address. With port 0, the operator picks a free port and logs it.
    #[arg(long, env = "CMQ_OPERATOR_ADDR", value_name = "IP:PORT", default_value = "0.0.0.0:8080")]
    pub addr: SocketAddr,
    /// Work only while holding the Lease, so that only one of several operators is active. With off, you must run only one.
    #[arg(long, env = "CMQ_OPERATOR_LEADER_ELECTION", value_name = "on|off", default_value = "on")]
    pub leader_election: Switch,
    /// Use this name in the Lease and in events, usually the pod's name. Default: the host name.
    #[arg(long, env = "CMQ_OPERATOR_IDENTITY", value_name = "NAME")]
    pub identity: Option<String>,
    /// Write the log in this format.
    #[arg(long, env = "CMQ_OPERATOR_LOG_FORMAT", value_name = "text|json", default_value = "text")]
    pub log_format: LogFormat,
    /// Log at this level, or at a level for each module (info,cmq_operator=debug).
    #[arg(long, env = "CMQ_OPERATOR_LOG", value_name = "FILTER", default_value = "info")]
    pub log: String,
    /// Make brokers keep to the size of their claims, for storage classes that do not enforce it.
    #[arg(long, env = "CMQ_OPERATOR_CAP_VOLUMES")]
    pub cap_volumes: bool,
    /// Put new Queues and Topics that name no Broker on this one. Default: such a Queue gets a Broker of its own.
    #[arg(long, env = "CMQ_OPERATOR_DEFAULT_BROKER", value_name = "NAMESPACE/NAME", value_parser = broker_key)]
    pub default_broker: Option<Key>,
}

/// Takes only what `spec.brokerRef` can hold.
fn broker_key(text: &str) -> Result<Key, String> {
    let is_label = |part: &str, length_max: u32| {
        (1..=length_max as usize).contains(&part.len())
            && part.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
            && part.trim_matches('-') == part
    };
    match text.split_once('/') {
        Some((namespace, name))
            if is_label(namespace, NAMESPACE_LENGTH_MAX)
                && is_label(name, BROKER_NAME_LENGTH_MAX)
                && name.starts_with(char::is_alphabetic) =>
        {
            Ok(Key::new(namespace, name))
        }
        _ => Err(format!(
            "write the namespace and the name of a Broker, such as messaging/shared; both have only lower-case letters, digits \
             and inner hyphens, and the name begins with a letter and has at most {BROKER_NAME_LENGTH_MAX} characters"
        )),
    }
}

/// A flag's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Switch {
    /// On.
    On,
    /// Off.
    Off,
}

/// Form of the log lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// Write text for people.
    Text,
    /// Write one JSON object per line.
    Json,
}

/// When a node pulls an image.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "PascalCase")]
pub enum PullPolicy {
    /// Pull the image at every start.
    Always,
    /// Pull the image if the node lacks it.
    IfNotPresent,
    /// Never pull the image. The node must have it.
    Never,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn every_flag_has_an_environment_variable_and_help() {
        Cli::command().debug_assert();
        let mut command = Cli::command();
        command.build();
        for flag in command.get_opts() {
            let id = flag.get_id().as_str();
            let wanted = format!("CMQ_OPERATOR_{}", id.to_uppercase());
            assert_eq!(flag.get_env().and_then(|name| name.to_str()), Some(wanted.as_str()));
            assert!(flag.get_help().is_some(), "{id}");
        }
    }

    #[test]
    fn actions_need_no_image() {
        for arguments in [["cmq-operator", "preflight"], ["cmq-operator", "uninstall"]] {
            assert!(Cli::try_parse_from(arguments).unwrap().command.is_some());
        }
    }

    #[test]
    fn the_default_broker_is_a_namespace_and_a_name() {
        assert_eq!(broker_key("1-team/bus-2"), Ok(Key::new("1-team", "bus-2")));
        let too_long = format!("a/{}", "b".repeat(46));
        for wrong in ["", "bus", "/bus", "a/", "a/b/c", "A/b", "a/b.c", "a/1b", "a-/b", "a/b ", &too_long] {
            let arguments = ["cmq-operator", "--broker-image", "b:1", "--default-broker", wrong];
            let error = Cli::command().try_get_matches_from(arguments).unwrap_err().to_string();
            assert!(error.contains("such as messaging/shared"), "{wrong}: {error}");
        }
    }

    #[test]
    fn namespaces_are_a_list() {
        let parse = |arguments: &[&str]| {
            Cli::try_parse_from([&["cmq-operator"], arguments].concat()).map(|cli| cli.run)
        };
        let config = parse(&["--broker-image", "b:1", "--watch-namespaces", "shop,pay"]).unwrap();
        assert_eq!(config.installation.watch_namespaces, ["shop", "pay"]);
        let config = parse(&["--broker-image", "b:1", "--broker-image-pull-policy", "IfNotPresent"]).unwrap();
        assert_eq!(config.broker_image_pull_policy, Some(PullPolicy::IfNotPresent));
        assert!(config.installation.watch_namespaces.is_empty());
        assert!(parse(&[]).unwrap_err().to_string().contains("--broker-image"), "there is no image to guess");
    }
}
