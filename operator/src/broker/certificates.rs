//! The Secrets with the certificates of a Broker: made, renewed, rotated; or waited for, where others make them.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use kube::core::DynamicObject;
use kube::{Api, ResourceExt};

use super::build::certificates::{client_names, pod_names, resource};
use super::model::Model;
use super::refusal::Refusal;
use crate::admin::LoadedCertificate;
use crate::apply::{self, ApplyError};
use crate::context::Context;
use crate::labels::ROTATE_CERTIFICATES;
use crate::names;
use crate::pki::certificate::{self, LEAF_LIFE, Pair, Usage};
use crate::pki::identity::text;
use crate::pki::rotation::{self, Authorities, Step};
use crate::pki::store::{self, Wanted};
use crate::reason::Reason;
use cmq_crds::broker::Broker;

/// On a Secret that cert-manager made: the Certificate that it is of.
const CERTIFICATE: &str = "cert-manager.io/certificate-name";

/// How the certificates stand.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Standing {
    /// When the first of those between pods, operator and backups ends.
    pub(super) expire: Option<Timestamp>,
    /// When that of the client port ends.
    pub(super) client_expires: Option<Timestamp>,
    /// What is waited for.
    pub(super) pending: Option<Refusal>,
    /// Whether a rotation is under way. The months in which it waits for clients do not count.
    pub(super) rotating: bool,
    /// Whether a rotation is ordered of certificates that cert-manager makes.
    pub(super) ignores_order: bool,
}

/// Why the certificates are not as they should be.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    /// A Secret could not be read or written.
    #[error(transparent)]
    Apply(#[from] ApplyError),
    /// The operator could not make one.
    #[error(transparent)]
    Certificate(#[from] certificate::CertificateError),
}

impl From<kube::Error> for Error {
    fn from(error: kube::Error) -> Self {
        Self::Apply(error.into())
    }
}

/// Takes the next step for every certificate of a Broker. `pods` is what each pod that runs has loaded.
///
/// # Errors
/// As the API server says, or when a Secret's name belongs to somebody else.
pub(super) async fn ensure(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    pods: &[Option<LoadedCertificate>],
) -> Result<Standing, Error> {
    let secrets = context.api(model.namespace);
    let mut keeper = Keeper {
        now: context.clock.now(),
        secrets,
        broker,
        model,
        standing: Standing::default(),
        turned: false,
    };
    let tls = &model.spec.tls;
    let own_pods = tls.internal_issuer_ref.is_none();
    let client = tls.client.as_ref();
    let own_client = client.is_some_and(|client| client.secret_ref.is_none() && client.issuer_ref.is_none());
    let (pods_secret, client_secret) = (names::tls_secret(model.name), names::client_tls_secret(model.name));

    // Where cert-manager makes the pods' certificates, those of clients may still need an authority, which no pod has to trust.
    let authorities = match (own_pods, own_client) {
        (true, _) => Some(keeper.rotate(&pods_secret, pods, own_client).await),
        (false, true) => Some(keeper.rotate(&client_secret, &[], own_client).await),
        (false, false) => None,
    };
    if keeper.turned {
        // Also when no answer came: what the operator shows and trusts must never be older than what the pods do.
        context.identities.forget(&model.key());
    }
    let authorities = authorities.transpose()?;
    let mut ends = Vec::new();
    if let Some(authorities) = authorities.as_ref().filter(|_| own_pods) {
        ends.push(
            keeper
                .leaf(authorities, pods_secret, &pod_names(model.name, model.namespace), Usage::Both)
                .await?,
        );
        if model.spec.backup.is_some() {
            let secret = names::backup_tls_secret(model.name);
            ends.push(keeper.leaf(authorities, secret, &[names::BACKUP_DNS_NAME.into()], Usage::Both).await?);
        }
    } else {
        keeper.standing.ignores_order = broker.annotations().contains_key(ROTATE_CERTIFICATES);
        // Only backups wait for theirs.
        for secret in [pods_secret, names::operator_tls_secret(model.name)] {
            ends.push(keeper.issued(&secret, &["ca.crt"]).await?);
        }
    }
    let client_expires = match (client, authorities.as_ref().filter(|_| own_client)) {
        (Some(_), Some(authorities)) => {
            keeper.leaf(authorities, client_secret, &client_names(model), Usage::Server).await?
        }
        (Some(client), None) => {
            let given = client.secret_ref.as_ref().map(|secret| secret.name.clone());
            keeper.issued(&given.unwrap_or(client_secret), &[]).await?
        }
        // The Secret goes when no pod needs it any more.
        (None, _) => None,
    };
    Ok(Standing { expire: ends.into_iter().flatten().min(), client_expires, ..keeper.standing })
}

/// One look at the certificates of a Broker.
struct Keeper<'a> {
    now: Timestamp,
    secrets: Api<Secret>,
    broker: &'a Broker,
    model: &'a Model<'a>,
    standing: Standing,
    /// Whether the authorities have changed.
    turned: bool,
}

impl Keeper<'_> {
    /// The authorities after the next step of their rotation. `leaf` names a Secret with a certificate that they sign.
    async fn rotate(
        &mut self,
        leaf: &str,
        pods: &[Option<LoadedCertificate>],
        signs_for_clients: bool,
    ) -> Result<Authorities, Error> {
        let (namespace, name) = (self.model.namespace, self.model.name);
        let order = self.broker.annotations().get(ROTATE_CERTIFICATES).map(String::as_str);
        let title = format!("CMQ authority of {namespace}/{name}");
        // A common name has at most 64 characters.
        let title = &title[..title.floor_char_boundary(64)];
        let secret = names::authority_secret(name);
        let existing = store::get(&self.secrets, self.broker, &secret).await?;
        let known = existing.as_ref().and_then(|existing| match Authorities::read(existing) {
            Ok(authorities) => Some(authorities),
            Err(problem) => {
                tracing::warn!(namespace, broker = name, problem, "creating a new authority");
                None
            }
        });
        let authorities = match known {
            None => {
                self.turned = true;
                Authorities::new(certificate::authority(title, self.now)?, order.map(str::to_owned))
            }
            Some(authorities) => {
                let leaf = self.own(leaf).await?;
                let leaf = leaf.and_then(|secret| text(&secret, "tls.crt").ok());
                let step = rotation::step(&authorities, order, leaf.as_deref(), pods, self.now)?;
                let fresh =
                    (step == Step::Announce).then(|| certificate::authority(title, self.now)).transpose()?;
                self.turned = step != Step::Keep;
                if self.turned {
                    tracing::info!(namespace, broker = name, ?step, "rotating the authority");
                }
                let is_unasked = step == Step::Announce && !authorities.is_ordered(order);
                let mut authorities = authorities.after(step, fresh, order);
                if is_unasked && signs_for_clients {
                    authorities.give_notice(self.now)?;
                }
                authorities
            }
        };
        // An order that came during a rotation needs another one.
        self.standing.rotating =
            (authorities.next.is_some() || authorities.previous.is_some() || authorities.is_ordered(order))
                && !authorities.waits_for_clients(order, self.now);
        let wanted = Wanted {
            name: secret,
            kind: "Opaque",
            data: authorities.data(),
            annotations: [(ROTATE_CERTIFICATES.to_owned(), authorities.order.clone())].into(),
        };
        store::write(&self.secrets, self.broker, name, existing.as_ref(), wanted).await?;
        Ok(authorities)
    }

    /// A Secret of ours. One that cert-manager made for this Broker, whose spec named an issuer before, gives way.
    async fn own(&self, name: &str) -> Result<Option<Secret>, Error> {
        let error = match store::get(&self.secrets, self.broker, name).await {
            Err(error @ ApplyError::NotOurs { .. }) => error,
            result => return Ok(result?),
        };
        let secret = self.secrets.get_opt(name).await?.unwrap_or_default();
        let client = self.secrets.clone().into_client();
        let certificates: Api<DynamicObject> =
            Api::namespaced_with(client, self.model.namespace, &resource());
        let certificate = apply::metadata(&certificates, name).await?;
        let reference = apply::owner_reference(self.broker);
        let is_ours = certificate.is_none_or(|of| apply::owned(&of.metadata, "", &reference).is_ok());
        if secret.annotations().get(CERTIFICATE).is_none_or(|of| of != name) || !is_ours {
            return Err(error.into());
        }
        // As long as the Certificate is there, the Secret comes back.
        apply::remove(&certificates, self.broker, name).await?;
        let uid = secret.uid().unwrap_or_default();
        apply::delete(&self.secrets, name, &uid).await?;
        Ok(None)
    }

    /// A leaf of the Broker's authority, renewed where it is due. Answers when it ends.
    async fn leaf(
        &self,
        authorities: &Authorities,
        name: String,
        dns_names: &[String],
        usage: Usage,
    ) -> Result<Option<Timestamp>, Error> {
        let existing = self.own(&name).await?;
        let pair = existing.as_ref().and_then(|secret| {
            Some(Pair { certificate: text(secret, "tls.crt").ok()?, key: text(secret, "tls.key").ok()? })
        });
        let title = names::child(self.model.name);
        let pair = match pair.filter(|pair| !rotation::leaf_is_due(pair, authorities, dns_names, self.now)) {
            Some(pair) => pair,
            None => certificate::leaf(&authorities.current, &title, dns_names, usage, self.now, LEAF_LIFE)?,
        };
        let end = certificate::read(&pair.certificate).ok().map(|facts| facts.not_after);
        let data = [("tls.crt", pair.certificate), ("tls.key", pair.key), ("ca.crt", authorities.bundle())];
        let wanted = Wanted {
            name,
            kind: "kubernetes.io/tls",
            data: data.map(|(key, text)| (key.to_owned(), text)).into(),
            annotations: Default::default(),
        };
        store::write(&self.secrets, self.broker, self.model.name, existing.as_ref(), wanted).await?;
        Ok(end)
    }

    /// A Secret that somebody else makes. Answers when its certificate ends; nothing while it is waited for.
    async fn issued(&mut self, name: &str, further_keys: &[&str]) -> Result<Option<Timestamp>, Error> {
        let Some(secret) = self.secrets.get_opt(name).await? else {
            let message = format!("Secret {name} does not exist yet");
            self.standing.pending.get_or_insert(Refusal::waiting(Reason::CertificatesPending, message));
            return Ok(None);
        };
        match end_of_issued(&secret, further_keys) {
            Ok(end) => Ok(Some(end)),
            Err(problem) => {
                let message = format!("Secret {name}: {problem}");
                self.standing.pending.get_or_insert(Refusal::waiting(Reason::SecretInvalid, message));
                Ok(None)
            }
        }
    }
}

/// When the certificate in a Secret ends, or why pods would refuse it. Those that run would keep their old one until it expires.
fn end_of_issued(secret: &Secret, further_keys: &[&str]) -> Result<Timestamp, String> {
    let pair = Pair { certificate: text(secret, "tls.crt")?, key: text(secret, "tls.key")? };
    further_keys.iter().try_for_each(|key| text(secret, key).map(drop))?;
    let facts = certificate::read(&pair.certificate).map_err(|error| format!("tls.crt: {error}"))?;
    if !certificate::can_serve(&pair) {
        return Err("tls.key must be the key of the first certificate in tls.crt, without a password: RSA of 2048 to 4096 bits, \
                    P-256, P-384 or Ed25519".into());
    }
    Ok(facts.not_after)
}
