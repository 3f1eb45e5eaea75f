//! The Secrets with the certificates of a Broker: made, renewed, rotated; or waited for, where others make them.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::core::DynamicObject;
use kube::{Api, ResourceExt};
use serde_json::json;

use super::deadlines::{CLIENT, Deadlines, INTERNAL};
use super::kept;
use super::refusal::Refusal;
use super::render::certificates::{client_names, in_cluster, pod_names, resource};
use super::render::{Model, push};
use crate::admin::LoadedCertificate;
use crate::apply::{self, ApplyError};
use crate::context::Context;
use crate::labels::ROTATE_CERTIFICATES;
use crate::names;
use crate::pki::certificate::{self, LEAF_LIFE, Pair, Usage};
use crate::pki::cluster;
use crate::pki::identity::text;
use crate::pki::rotation::{self, Authorities, Step};
use crate::pki::store::{self, Wanted};
use crate::reason::Reason;
use crate::verdict::Verdict;
use cmq_crds::broker::{Broker, BrokerSpec};
use cmq_crds::deadline::{Deadline, Subject};
use lost::InUse;

mod lost;

/// On a Secret that cert-manager made: the Certificate that it is of.
const CERTIFICATE: &str = "cert-manager.io/certificate-name";

/// How the certificates stand.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Standing {
    /// When the first of those between pods, operator and backups ends.
    pub(super) expire: Option<Timestamp>,
    /// When that of the client port ends.
    pub(super) client_expires: Option<Timestamp>,
    /// When each certificate and CA ends.
    pub(super) deadlines: Deadlines,
    /// What is waited for.
    pub(super) pending: Option<Refusal>,
    /// Whether a rotation is under way. The months in which it waits for clients do not count.
    pub(super) rotating: bool,
    /// Whether a rotation is ordered of certificates that cert-manager makes.
    pub(super) ignores_order: bool,
    /// What a person has to do because the key of the CA is gone.
    pub(super) lost_authority: Option<Verdict>,
    /// Whether the pods' certificate must not name the cluster yet, because one of cert-manager for their callers does not.
    pub(super) pods_wait: bool,
}

impl Standing {
    /// The Certificates as cert-manager may issue them now. It keeps no order of its own.
    pub(super) fn in_order(&self, model: &Model<'_>, mut all: Vec<DynamicObject>) -> Vec<DynamicObject> {
        let of_pods = all.iter_mut().find(|one| one.name_any() == names::tls_secret(model.name));
        if let Some(of_pods) = of_pods.filter(|_| self.pods_wait) {
            of_pods.data["spec"]["dnsNames"] = json!(pod_names(model.name, model.namespace));
        }
        all
    }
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
    let own_client = signs_for_clients(model.spec);
    let (pods_secret, client_secret) = (names::tls_secret(model.name), names::client_tls_secret(model.name));

    // Where cert-manager makes the pods' certificates, those of clients may still need an authority, which no pod has to trust.
    let leaves = Vec::from_iter(
        own_pods.then_some(&*pods_secret).into_iter().chain(own_client.then_some(&*client_secret)),
    );
    let authorities = match leaves[..] {
        [] => Ok(None),
        _ => keeper.rotate(&leaves, if own_pods { pods } else { &[] }, own_client).await,
    };
    if keeper.turned {
        // Also when no answer came: what the operator shows and trusts must never be older than what the pods do.
        context.identities.forget(&model.key());
    }
    let authorities = authorities?;
    let mut ends = Vec::new();
    if let Some(authorities) = authorities.as_ref().filter(|_| own_pods) {
        // Before that of the pods, which then demand the name of the cluster. If it fails, theirs is renewed all the same.
        let mut of_backups = Ok(None);
        if model.spec.backup.is_some() {
            let dns_names = in_cluster(model, vec![names::BACKUP_DNS_NAME.into()]);
            of_backups =
                keeper.leaf(authorities, names::backup_tls_secret(model.name), &dns_names, Usage::Both).await;
        }
        let dns_names = in_cluster(model, pod_names(model.name, model.namespace));
        ends.push(keeper.leaf(authorities, pods_secret, &dns_names, Usage::Both).await?);
        ends.push(of_backups?);
    } else if own_pods {
        ends.push(keeper.issued(&pods_secret, Usage::Both).await?);
    } else {
        keeper.standing.ignores_order = broker.annotations().contains_key(ROTATE_CERTIFICATES);
        // Only backups wait for theirs.
        for secret in [&pods_secret, &names::operator_tls_secret(model.name)] {
            ends.push(keeper.issued(secret, Usage::Both).await?);
        }
        if keeper.lacks_cluster(&pods_secret).await? {
            keeper.standing.pods_wait = keeper.lacks_cluster(&names::operator_tls_secret(model.name)).await?
                || (model.spec.backup.is_some()
                    && keeper.lacks_cluster(&names::backup_tls_secret(model.name)).await?);
            keeper.standing.rotating = true;
            // The operator must show its new certificate before the pods demand it.
            context.identities.forget(&model.key());
        }
    }
    let client_expires = match (client, authorities.as_ref().filter(|_| own_client)) {
        (Some(_), Some(authorities)) => {
            keeper.leaf(authorities, client_secret, &client_names(model), Usage::Server).await?
        }
        (Some(client), None) => {
            let given = client.secret_ref.as_ref().map(|secret| secret.name.clone());
            keeper.issued(&given.unwrap_or(client_secret), Usage::Server).await?
        }
        // The Secret goes when no pod needs it any more.
        (None, _) => None,
    };
    keeper.note_signing_certificate().await?;
    Ok(Standing { expire: ends.into_iter().flatten().min(), client_expires, ..keeper.standing })
}

/// Whether the Broker's own CA signs the certificate that clients see.
pub(super) fn signs_for_clients(spec: &BrokerSpec) -> bool {
    spec.tls.client.as_ref().is_some_and(|client| client.secret_ref.is_none() && client.issuer_ref.is_none())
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
    /// The authorities after the next step of their rotation. `leaves` are the Secrets with the certificates that they sign, that of
    /// the pods first. None: their Secret is lost, and is waited for.
    async fn rotate(
        &mut self,
        leaves: &[&str],
        pods: &[Option<LoadedCertificate>],
        signs_for_clients: bool,
    ) -> Result<Option<Authorities>, Error> {
        let (namespace, name) = (self.model.namespace, self.model.name);
        let order = self.broker.annotations().get(ROTATE_CERTIFICATES).map(String::as_str);
        let title = format!("CMQ authority of {namespace}/{name}");
        // A common name has at most 64 characters.
        let title = &title[..title.floor_char_boundary(64)];
        let secret = names::authority_secret(name);
        let mut issued = Vec::new();
        for leaf in leaves {
            issued.push(self.own(leaf).await?);
        }
        let in_use = InUse::of(&issued, self.now);
        let existing = self.authority_secret(&secret, in_use.as_ref()).await?;
        let known = existing
            .as_ref()
            .map_or(Err("it does not exist".into()), |found| self.read(found, in_use.as_ref()));
        let authorities = match known {
            Err(problem) => {
                if let Some(end) = in_use.as_ref().and_then(|in_use| in_use.waits_until(order, self.now)) {
                    let detail = format!(
                        "Secret {secret}: {problem}; the certificates stay, and a new CA is created on {}",
                        date(end)
                    );
                    self.standing.lost_authority =
                        Some(Verdict::user_error(Reason::AuthorityMissing, detail));
                    return Ok(None);
                }
                if existing.is_some() || in_use.is_some() {
                    tracing::warn!(namespace, broker = name, problem, "creating a new authority");
                }
                self.turned = true;
                let new =
                    Authorities::new(certificate::authority(title, self.now)?, order.map(str::to_owned));
                match in_use {
                    Some(in_use) => in_use.overlap(new, signs_for_clients, self.now),
                    None => new,
                }
            }
            Ok(authorities) => {
                let leaf = issued.first().and_then(|secret| text(secret.as_ref()?, "tls.crt").ok());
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
        if let Some(end) =
            authorities.notice_ends.filter(|_| authorities.replaces_lost() && !self.standing.rotating)
        {
            let detail =
                format!("ca.crt has a new CA beside the lost one, and it signs from {} on", date(end));
            self.standing.lost_authority = Some(Verdict::user_error(Reason::AuthorityReplaced, detail));
        }
        if let Some(end) = authorities.notice_ends
            && signs_for_clients
            && authorities.waits_for_clients(order, self.now)
        {
            // The status has whole seconds. All of the notice is the time to act.
            let end = Timestamp::from_second(end.as_second()).unwrap_or(end);
            let (time, warning) = (Time(end), Time(end - rotation::NOTICE));
            self.standing.deadlines.add(Deadline {
                name: Subject::ClientAuthorityChange,
                time,
                warning_time: Some(warning),
            });
        }
        let wanted = Wanted {
            name: secret,
            kind: "Opaque",
            data: authorities.data(),
            annotations: [(ROTATE_CERTIFICATES.to_owned(), authorities.order.clone())].into(),
        };
        store::write(&self.secrets, self.broker, self.broker, existing.as_ref(), wanted).await?;
        Ok(Some(authorities))
    }

    /// The authorities in a Secret, unless they are strangers to the certificates in use, as those of an old backup are.
    fn read(&self, secret: &Secret, in_use: Option<&InUse>) -> Result<Authorities, String> {
        let authorities = Authorities::read(secret)?;
        match in_use.is_none_or(|in_use| in_use.is_from(&authorities, self.now)) {
            true => Ok(authorities),
            false => Err("its CA did not sign the certificates in use".into()),
        }
    }

    /// The Secret of the authorities. One that was kept with the volumes is adopted, and so is one that was restored without its owner
    /// and fits the certificates in use.
    async fn authority_secret(&self, name: &str, in_use: Option<&InUse>) -> Result<Option<Secret>, Error> {
        let error = match store::get(&self.secrets, self.broker, name).await {
            Err(error @ ApplyError::NotOurs { .. }) => error,
            result => return Ok(result?),
        };
        let Some(found) = self.secrets.get_opt(name).await? else { return Ok(None) };
        let owners = [apply::owner_reference(self.broker)];
        let mut metadata = json!({ "resourceVersion": found.resource_version(), "ownerReferences": owners });
        if !kept::is_left_to_claims(&found, self.model.name) {
            if in_use.is_none() || !found.owner_references().is_empty() || self.read(&found, in_use).is_err()
            {
                return Err(error.into());
            }
            // An order that was followed must not start another rotation.
            metadata["annotations"] = json!({ ROTATE_CERTIFICATES: in_use.and_then(InUse::order) });
        }
        apply::merge(&self.secrets, name, json!({ "metadata": metadata })).await?;
        Ok(store::get(&self.secrets, self.broker, name).await?)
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
        &mut self,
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
        let stays = |pair: &Pair| {
            lost::stays(pair, authorities, self.now)
                || !rotation::leaf_is_due(pair, authorities, dns_names, self.now)
        };
        let pair = match pair.filter(stays) {
            Some(pair) => pair,
            None => certificate::leaf(&authorities.current, &title, dns_names, usage, self.now, LEAF_LIFE)?,
        };
        let end = certificate::read(&pair.certificate).ok().map(|facts| facts.not_after);
        self.standing.deadlines.add_chain(subjects(usage), &pair.certificate, &authorities.bundle());
        let data = [("tls.crt", pair.certificate), ("tls.key", pair.key), ("ca.crt", authorities.bundle())];
        let wanted = Wanted {
            name,
            kind: "kubernetes.io/tls",
            data: data.map(|(key, text)| (key.to_owned(), text)).into(),
            // If the Secret of the authorities is lost, this tells an old order from a new one.
            annotations: [(ROTATE_CERTIFICATES.to_owned(), authorities.order.clone())].into(),
        };
        store::write(&self.secrets, self.broker, self.broker, existing.as_ref(), wanted).await?;
        Ok(end)
    }

    /// A Secret that somebody else makes. Answers when its certificate ends; nothing while it is waited for.
    async fn issued(&mut self, name: &str, usage: Usage) -> Result<Option<Timestamp>, Error> {
        let Some(secret) = self.secrets.get_opt(name).await? else {
            let message = format!("Secret {name} does not exist yet");
            self.standing.pending.get_or_insert(Refusal::waiting(Reason::CertificatesPending, message));
            return Ok(None);
        };
        let entry = |key| text(&secret, key).unwrap_or_default();
        self.standing.deadlines.add_chain(subjects(usage), &entry("tls.crt"), &entry("ca.crt"));
        match end_of_issued(&secret, if usage == Usage::Both { &["ca.crt"] } else { &[] }) {
            Ok(end) => Ok(Some(end)),
            Err(problem) => {
                let message = format!("Secret {name}: {problem}");
                self.standing.pending.get_or_insert(Refusal::waiting(Reason::SecretInvalid, message));
                Ok(None)
            }
        }
    }

    /// Whether a Secret holds a certificate without the name of the cluster.
    async fn lacks_cluster(&self, secret: &str) -> kube::Result<bool> {
        let chain = self.secrets.get_opt(secret).await?.and_then(|secret| text(&secret, "tls.crt").ok());
        let name = cluster::name(self.model.name, self.model.namespace);
        Ok(chain
            .and_then(|chain| certificate::read(&chain).ok())
            .is_some_and(|facts| !facts.dns_names.contains(&name)))
    }

    /// Notes when the certificate that signs SNS messages expires. Those behind it in the file only verify older messages.
    async fn note_signing_certificate(&mut self) -> Result<(), Error> {
        let Some(name) = push::signing_secret(self.model) else { return Ok(()) };
        let chain = self.secrets.get_opt(&name).await?.and_then(|secret| text(&secret, "tls.crt").ok());
        if let Some(facts) = chain.and_then(|chain| certificate::read(&chain).ok()) {
            self.standing.deadlines.add_expiry(Subject::SnsSigningCertificate, &facts);
        }
        Ok(())
    }
}

/// Only the certificate of the client port is for a server alone.
fn subjects(usage: Usage) -> [Subject; 2] {
    if usage == Usage::Server { CLIENT } else { INTERNAL }
}

fn date(time: Timestamp) -> String {
    time.strftime("%F").to_string()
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
