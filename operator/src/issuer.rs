//! The cluster's issuer of ServiceAccount tokens. Brokers verify tokens offline, with public keys that the operator copies to them.

use std::collections::BTreeMap;
use std::time::Duration;

use cmq_admin::access::{ISSUER_KEYS_MAX, Issuer, Jwk};
use hyper::Request;
use kube::Client;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

/// The OIDC discovery document of the API server.
pub(crate) const DISCOVERY_PATH: &str = "/.well-known/openid-configuration";
/// Its public keys. The document's `jwks_uri` is not followed: it may lead out of the cluster.
pub(crate) const JWKS_PATH: &str = "/openid/v1/jwks";
/// Interval at which a Broker's copy of the keys is refreshed.
pub(crate) const REFRESH: Duration = Duration::from_secs(30);
/// How long all Brokers share the result of one fetch.
const CACHE_TTL: Duration = Duration::from_secs(10);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a key must be absent before it is dropped. During a rotation, the API servers of one cluster publish different keys.
const RETIRE_AFTER: Duration = Duration::from_secs(600);
/// A longer pause between successful fetches restarts that period.
const GAP_MAX: Duration = Duration::from_secs(180);

/// Fetches the issuer on demand.
#[derive(Default)]
pub(crate) struct IssuerCache(Mutex<State>);

#[derive(Default)]
struct State {
    last_fetch: Option<(Instant, Result<Published, String>)>,
    history: KeyHistory,
}

#[derive(Clone)]
struct Published {
    issuer: String,
    keys: Vec<Jwk>,
}

impl IssuerCache {
    /// What a Broker should trust: the published keys, and those of its `trusted` keys that are not retired yet.
    ///
    /// # Errors
    /// Why the API server's documents cannot be read.
    pub(crate) async fn get(
        &self,
        client: &Client,
        audience: String,
        trusted: Vec<Jwk>,
    ) -> Result<Issuer, String> {
        let State { last_fetch, history } = &mut *self.0.lock().await;
        let published = match last_fetch {
            Some((at, result)) if at.elapsed() < CACHE_TTL => result.clone()?,
            _ => {
                let result = fetch(client).await;
                *last_fetch = Some((Instant::now(), result.clone()));
                result.inspect(|published| history.record(&published.keys, Instant::now()))?
            }
        };
        Ok(Issuer { issuer: published.issuer, audience, keys: history.merge(published.keys, trusted) })
    }
}

/// The keys that recent fetches have returned.
#[derive(Default)]
struct KeyHistory {
    /// The first and the last of an uninterrupted series of fetches.
    series: Option<(Instant, Instant)>,
    /// By key id, within [`RETIRE_AFTER`].
    last_seen: BTreeMap<String, Instant>,
}

impl KeyHistory {
    fn record(&mut self, keys: &[Jwk], now: Instant) {
        let continued = self.series.filter(|(_, last)| now - *last <= GAP_MAX);
        self.series = Some((continued.map_or(now, |(first, _)| first), now));
        self.last_seen.retain(|_, seen| now - *seen < RETIRE_AFTER);
        self.last_seen.extend(keys.iter().map(|key| (key.kid.clone(), now)));
    }

    fn is_retired(&self, key: &Jwk) -> bool {
        self.series.is_some_and(|(first, last)| last - first >= RETIRE_AFTER)
            && !self.last_seen.contains_key(&key.kid)
    }

    /// Sorted, so that the order in a response never causes a write.
    fn merge(&self, mut keys: Vec<Jwk>, mut trusted: Vec<Jwk>) -> Vec<Jwk> {
        trusted.retain(|old| !self.is_retired(old) && keys.iter().all(|key| key.kid != old.kid));
        keys.append(&mut trusted);
        keys.truncate(ISSUER_KEYS_MAX);
        keys.sort_by(|a, b| a.kid.cmp(&b.kid));
        keys.dedup();
        keys
    }
}

async fn fetch(client: &Client) -> Result<Published, String> {
    #[derive(Deserialize)]
    struct Discovery {
        issuer: String,
    }
    #[derive(Deserialize)]
    struct KeySet {
        keys: Vec<Jwk>,
    }
    let Discovery { issuer } = get_json(client, DISCOVERY_PATH).await?;
    let KeySet { keys } = get_json(client, JWKS_PATH).await?;
    if issuer.is_empty() || keys.is_empty() {
        return Err("the API server publishes no issuer, or no key".into());
    }
    match unusable_key(&keys) {
        Some(problem) if keys.iter().all(|key| key.usable_algorithm().is_none()) => Err(problem),
        _ => Ok(Published { issuer, keys }),
    }
}

/// What to say if brokers refuse the tokens of one of these keys. The issuer does not tell which key it signs with.
pub(crate) fn unusable_key(keys: &[Jwk]) -> Option<String> {
    let Jwk { kid, kty, alg, .. } = keys.iter().find(|key| key.usable_algorithm().is_none())?;
    let kind = if alg.is_empty() { kty } else { alg };
    Some(format!(
        "brokers cannot verify tokens of the issuer's key {kid} ({kind}); give the API server keys for RS256 (2048 to 8192 bits), ES256 or ES384"
    ))
}

async fn get_json<T: DeserializeOwned>(client: &Client, path: &'static str) -> Result<T, String> {
    let request = Request::get(path).body(Vec::new()).expect("the path is a valid URI");
    let cause = match timeout(REQUEST_TIMEOUT, client.request(request)).await {
        Ok(Ok(document)) => return Ok(document),
        Ok(Err(kube::Error::Api(status))) => format!("{} {}", status.code, status.message),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "no response in time".into(),
    };
    Err(format!("cannot read {path} from the API server: {cause}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is a key id.
    fn keys(ids: &str) -> Vec<Jwk> {
        ids.chars().map(|id| Jwk { kid: id.into(), ..Jwk::default() }).collect()
    }

    #[test]
    fn a_key_is_dropped_after_ten_minutes_of_fetches_without_it() {
        // One fetch a minute, starting with the trusted key `a`. At `-` the fetch fails.
        for (what, fetches, expected) in [
            ("a new key is trusted at once", "a b", "ab"),
            ("absent for nine minutes", "a b b b b b b b b b", "ab"),
            ("absent for ten minutes", "a b b b b b b b b b b", "b"),
            ("the operator has just started", "b b b", "ab"),
            ("absent since the operator started", "b b b b b b b b b b b", "b"),
            ("API servers differ", "a b b b b b a b b b b b b b", "ab"),
            ("an outage does not count", "a b - - - - - - - - - - b b", "ab"),
            ("order and duplicates do not matter", "cbab", "abc"),
        ] {
            let (mut history, mut trusted, start) = (KeyHistory::default(), keys("a"), Instant::now());
            for (minute, ids) in (0..).zip(fetches.split(' ')).filter(|(_, ids)| *ids != "-") {
                history.record(&keys(ids), start + Duration::from_secs(60 * minute));
                trusted = history.merge(keys(ids), trusted);
            }
            assert_eq!(trusted, keys(expected), "{what}");
        }
    }
}
