//! What the suite is told.

use std::path::PathBuf;

use clap::Parser;

/// Tests the chart, the operator and brokers on the cluster of KUBECONFIG, and leaves it as it was. Programs: kubectl, helm.
#[derive(Parser, Debug)]
pub(crate) struct Flags {
    /// Areas to run; none: all.
    pub(crate) areas: Vec<String>,
    /// Names the areas.
    #[arg(long)]
    pub(crate) list: bool,
    /// Only what a change must not break: some minutes.
    #[arg(long)]
    pub(crate) core: bool,
    /// The chart to install.
    #[arg(long, default_value = "charts/cmq")]
    pub(crate) chart: PathBuf,
    /// The quickstart's manifests.
    #[arg(long, default_value = "examples/quickstart.yaml")]
    pub(crate) quickstart: PathBuf,
    /// An image of BusyBox that the nodes have or can pull: the HTTP endpoint of a subscription.
    #[arg(long, value_name = "IMAGE", default_value = "docker.io/library/busybox:1.37")]
    pub(crate) busybox_image: String,
    /// An image with `python`, boto3 and the CMQ SDK that the nodes have or can pull: the programs of teams.
    #[arg(long, value_name = "IMAGE", default_value = "cmq-e2e-client:e2e")]
    pub(crate) python_image: String,
    /// Shell command that brings that image onto the nodes, run by the first area that needs it.
    #[arg(long, value_name = "CMD")]
    pub(crate) load_python: Option<String>,
    /// An image of MinIO that the nodes have or can pull: the S3 server for backups.
    #[arg(long, value_name = "IMAGE")]
    pub(crate) s3_image: Option<String>,
    /// Repositories `cmq-operator` and `cmq-broker` of this tag are on the nodes.
    #[arg(long, default_value = "e2e")]
    pub(crate) tag: String,
    /// Another tag of both, for upgrades and rolls.
    #[arg(long, default_value = "e2e-next")]
    pub(crate) next_tag: String,
    /// What runs `load.py` of `e2e/clients/python` in the cluster's network: a command by words, which gets its arguments.
    #[arg(long, value_name = "CMD", default_value = "")]
    pub(crate) client: String,
    /// The node that is never crashed or partitioned, for the client runs there.
    #[arg(long, value_name = "NAME", default_value = "")]
    pub(crate) client_node: String,
    /// Shell command that cuts the power of node $NODE.
    #[arg(long, value_name = "CMD", requires = "node_start")]
    pub(crate) node_stop: Option<String>,
    /// Shell command that starts node $NODE again. It must first connect a node that was isolated, which cannot boot without an address.
    #[arg(long, value_name = "CMD")]
    pub(crate) node_start: Option<String>,
    /// Shell command that takes node $NODE off the network.
    #[arg(long, value_name = "CMD", requires = "node_rejoin")]
    pub(crate) node_isolate: Option<String>,
    /// Shell command that puts node $NODE back.
    #[arg(long, value_name = "CMD")]
    pub(crate) node_rejoin: Option<String>,
    /// Shell command after which the API server responds to nobody.
    #[arg(long, value_name = "CMD", requires = "api_server_start")]
    pub(crate) api_server_stop: Option<String>,
    /// Shell command that brings the API server back.
    #[arg(long, value_name = "CMD")]
    pub(crate) api_server_start: Option<String>,
    /// A storage class whose volumes can grow.
    #[arg(long, value_name = "NAME")]
    pub(crate) growing_class: Option<String>,
    /// A storage class whose volumes cannot.
    #[arg(long, value_name = "NAME")]
    pub(crate) fixed_class: Option<String>,
    /// Any storage class but the fixed one, for a cluster without a growing class.
    #[arg(long, value_name = "NAME")]
    pub(crate) other_class: Option<String>,
    /// Makes brokers keep to the size of their claims, for storage classes that do not enforce it. A new size then restarts pods, which
    /// fails the areas that grow a volume.
    #[arg(long)]
    pub(crate) cap_volumes: bool,
    /// Where events, logs and objects go when an area fails.
    #[arg(long, value_name = "DIR", default_value = "target/e2e")]
    pub(crate) artefacts: PathBuf,
    /// What random moments are drawn from.
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
}
