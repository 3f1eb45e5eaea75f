//! Every child of a Broker of the released type. Pure: the same model gives the same children, byte for byte.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::batch::v1::CronJob;
use k8s_openapi::api::core::v1::{
    ConfigMap, PersistentVolumeClaim, PodSpec, PodTemplateSpec, Service, ServiceAccount,
};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::core::DynamicObject;
use serde_json::Value;

use super::model::Model;
use crate::broker::render;
pub use crate::broker::render::{Children, merge, overrides};

/// Defines functions of a released [`Model`] that call their namesakes in a module of `render`.
macro_rules! adapters {
    ($module:ident: $($(#[$doc:meta])+ $name:ident($($argument:ident: $type:ty),*) -> $output:ty;)+) => {$(
        $(#[$doc])+
        pub fn $name(model: &Model<'_>, $($argument: $type),*) -> $output {
            model.with_current(|model| render::$module::$name(model, $($argument),*))
        }
    )+};
}

/// Every child but the StatefulSet, the CronJob and the Secrets.
pub fn children(model: &Model<'_>) -> Children {
    model.with_current(render::children)
}

/// The CronJob that makes backups.
pub mod backup {
    use cmq_crds::broker::backup::Backup;

    use super::{CronJob, Model, PodSpec, render};
    pub use crate::broker::render::backup::CREDENTIALS;

    /// The CronJob of a Broker. It starts nothing while there is nothing to back up. Jobs follow the pods that last `served`, if any did.
    ///
    /// # Errors
    /// With what is wrong in the overrides of the pods.
    pub fn cron_job(model: &Model<'_>, backup: &Backup, served: Option<&PodSpec>) -> Result<CronJob, String> {
        model.with_current(|model| render::backup::cron_job(model, &backup.clone().into(), served))
    }
}

/// Certificates of cert-manager, and the names that certificates are for.
pub mod certificates {
    use super::{DynamicObject, Model, render};
    pub use crate::broker::render::certificates::{pod_names, resource};

    adapters! { certificates:
        /// Every Certificate that the spec asks for, named as the Secret that it fills.
        certificates() -> Vec<DynamicObject>;
        /// DNS names of the client port's certificate, sorted and each once.
        client_names() -> Vec<String>;
    }
}

/// The settings of the broker process, as environment variables.
pub mod config {
    use super::{ConfigMap, Model, render};
    pub use crate::broker::render::config::{CLUSTER_ID, FORCED_VOLUME};

    adapters! { config:
        /// The ConfigMap with the settings that volumes keep.
        config_map() -> ConfigMap;
        /// The settings that are a part of the pod template.
        settings() -> [(&'static str, Option<String>); 2];
        /// Variables that exist only if the spec sets them.
        optional_settings() -> impl Iterator<Item = (&'static str, Option<String>)>;
    }
}

/// The PodMonitor, a kind of the Prometheus Operator.
pub mod monitor {
    use super::{DynamicObject, Model, render};
    pub use crate::broker::render::monitor::resource;

    adapters! { monitor:
        /// How Prometheus reads the pods' metrics, if the spec asks for it.
        pod_monitor() -> Option<DynamicObject>;
    }
}

/// Who may take pods away, and who reaches them.
pub mod network {
    use super::{Model, NetworkPolicy, PodDisruptionBudget, render};

    adapters! { network:
        /// How many pods a drain may take.
        disruption_budget() -> PodDisruptionBudget;
        /// Who reaches the pods, if the spec restricts that.
        policy() -> Option<NetworkPolicy>;
    }
}

/// The pod template.
pub mod pod {
    use super::{Model, PodTemplateSpec, Value, render};
    pub use crate::broker::render::pod::{
        ACCESS_VOLUME, CLIENT_TLS_VOLUME, CONFIG_DIR, DATA_DIR, MEMORY_DEFAULT, OWN_VARIABLES, RESTORE,
        TLS_VOLUME, broker_of, restores,
    };

    adapters! { pod:
        /// The pod template with its overrides.
        ///
        /// # Errors
        /// With what is wrong in the overrides.
        template() -> Result<PodTemplateSpec, String>;
        /// All that [`template`] takes from the spec, except for a restore. A change of anything else asks for no new pods.
        inputs() -> Value;
    }
}

/// ServiceAccount and Services.
pub mod services {
    use super::{Model, Service, ServiceAccount, render};

    adapters! { services:
        /// Whom the pods run as, without a token.
        service_account() -> ServiceAccount;
        /// The headless Service, which gives each pod a DNS name.
        pods() -> Service;
        /// Where clients connect: any pod that serves.
        client() -> Service;
    }
}

/// The StatefulSet around the pod template.
pub mod stateful_set {
    use super::{Model, PersistentVolumeClaim, StatefulSet, render};
    pub use crate::broker::render::stateful_set::{Form, ON_DELETE};

    adapters! { stateful_set:
        /// The StatefulSet.
        stateful_set(form: Form) -> StatefulSet;
        /// The claim template of a new StatefulSet.
        claim() -> PersistentVolumeClaim;
    }
}
