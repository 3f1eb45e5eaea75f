//! What tells requests of browsers from those of clients, where the page behind them is of another site.
//!
//! A page can make the browser of whoever looks at it send requests anywhere, also to a broker that only his machine reaches. But the
//! browser says whose page it is, and a name that the page's owner has pointed here is not one of ours.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use hyper::Method;
use hyper::header::{HOST, HeaderName, ORIGIN, REFERER, USER_AGENT};
use hyper::http::request::Parts;

use crate::cmq::v3;

const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
/// Ends of names that nobody can register.
const LOCAL_NAMES: &[&str] = &[".localhost", ".svc", ".local", ".internal", ".test"];
/// The hosts that are taken where a page could have made one up.
pub(super) const LOCAL_HOSTS: &str =
    "an IP address, localhost, a name without dots, or one that ends in .svc, .local, .internal or .test";
/// Characters of a caller's text that an error repeats.
const REPEATED_MAX: usize = 80;

/// Why a request is taken for one of a foreign page.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Foreign {
    #[error("requests of pages of {0} are not taken")]
    Page(String),
    #[error("the host {0} is not a name of this broker inside its network")]
    Host(String),
    #[error("a broker is not the endpoint of a subscription")]
    Push,
}

impl Foreign {
    /// The refusal, and what a client can do about it.
    pub(super) fn with_advice(&self) -> String {
        let advice = match self {
            Self::Push => return format!("{self}; subscribe a queue instead"),
            Self::Page(_) => "use an SDK or curl".to_owned(),
            Self::Host(_) => format!("call {LOCAL_HOSTS}"),
        };
        format!("{self}; {advice}, or let the broker ask for signatures (--access-keys)")
    }
}

/// Refuses what a page of another origin makes a browser send. Clients send none of the headers that say so.
pub(super) fn check_page(head: &Parts) -> Result<(), Foreign> {
    let text = |name: HeaderName| head.headers.get(name).map(|value| value.to_str().unwrap_or_default());
    // A push, like a browser's request, lends its place in the network to whoever chose the URL.
    if text(USER_AGENT).is_some_and(|agent| cmq_push::USER_AGENTS.contains(&agent)) {
        return Err(Foreign::Push);
    }
    let is_own = |url: &str| {
        let rest = url.split_once("://").map_or("", |(_, rest)| rest);
        rest.split('/').next() == Some(host(head))
    };
    // A user may type the address of a broker.
    let is_sent_by_us = |site: &str| matches!(site, "same-origin" | "none");
    let origin = text(ORIGIN).or_else(|| text(REFERER)).filter(|url| !is_own(url));
    match (origin, text(SEC_FETCH_SITE).filter(|site| !is_sent_by_us(site))) {
        (Some(page), _) => Err(Foreign::Page(shown(page))),
        (None, Some(_)) => Err(Foreign::Page("another site".to_owned())),
        (None, None) => Ok(()),
    }
}

/// Refuses a host that anybody could have pointed here. A request without one is of no browser.
pub(super) fn check_host(head: &Parts) -> Result<(), Foreign> {
    check_name(host(head))
}

fn check_name(host: &str) -> Result<(), Foreign> {
    match host {
        "" => Ok(()),
        host if is_local(host) => Ok(()),
        host => Err(Foreign::Host(shown(host))),
    }
}

/// Refuses what a foreign page may have sent to a port that clients reach by names which the broker does not know. Only a
/// browser on this machine, or behind a port forward, comes from here; what a service mesh passes on does not.
pub(super) fn check(head: &Parts, peer: IpAddr) -> Result<(), Foreign> {
    check_page(head)?;
    if is_from_here(peer) { check_host(head) } else { Ok(()) }
}

/// Whether a peer is on this machine. A service mesh passes calls of the network on from other loopback addresses.
pub(super) fn is_from_here(peer: IpAddr) -> bool {
    [IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)].contains(&peer.to_canonical())
}

/// [`check`] for a port on which a GET changes things. A page can keep its name out of a GET, and browsers send `Sec-Fetch-Site` only
/// by HTTPS and to the usual names of this machine. But a page cannot change the user agent for another site.
pub(super) fn check_call(head: &Parts, peer: IpAddr) -> Result<(), Foreign> {
    // All browsers have this word. `Mozilla` is in the agents of some SDKs and of PowerShell too.
    let agent = head.headers.get(USER_AGENT).filter(|_| head.method == Method::GET);
    let is_browser = agent.is_some_and(|agent| memchr::memmem::find(agent.as_bytes(), b"Gecko").is_some());
    if is_browser && ![ORIGIN, REFERER, SEC_FETCH_SITE].iter().any(|name| head.headers.contains_key(name)) {
        return Err(Foreign::Page("an unnamed site".to_owned()));
    }
    // tccli sends its whole endpoint as the host.
    let behind_scheme = ["http://", "https://"].iter().find_map(|scheme| host(head).strip_prefix(scheme));
    match behind_scheme {
        Some(host) if head.headers.contains_key(v3::ACTION) && is_from_here(peer) => {
            check_page(head).and(check_name(host.trim_end_matches('/')))
        }
        _ => check(head, peer),
    }
}

/// The host as the caller named it, with its port; empty where he named none.
pub(super) fn host(head: &Parts) -> &str {
    let named = head.headers.get(HOST).and_then(|host| host.to_str().ok());
    named.or_else(|| head.uri.authority().map(|authority| authority.as_str())).unwrap_or_default()
}

fn shown(text: &str) -> String {
    text.chars().take(REPEATED_MAX).filter(|character| !character.is_control()).collect()
}

/// Whether a host, with or without a port, is an address or a name that no stranger can point here.
fn is_local(host: &str) -> bool {
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    let is_word = !name.is_empty() && !name.contains(['.', ':', '[']);
    if is_word || host.parse::<SocketAddr>().is_ok() || host.parse::<IpAddr>().is_ok() {
        return true;
    }
    if let Some(address) = name.strip_prefix('[').and_then(|name| name.strip_suffix(']')) {
        return address.parse::<IpAddr>().is_ok();
    }
    let name = name.trim_end_matches('.').to_ascii_lowercase();
    !name.is_empty() && (!name.contains('.') || name.parse::<IpAddr>().is_ok())
        || LOCAL_NAMES.iter().any(|end| name.ends_with(end))
}

#[cfg(test)]
mod tests {
    use hyper::Request;

    use super::*;

    fn head(headers: &[(&str, &str)]) -> Parts {
        let request =
            headers.iter().fold(Request::get("/"), |request, (name, value)| request.header(*name, *value));
        request.body(()).unwrap().into_parts().0
    }

    #[test]
    fn local_hosts() {
        for host in [
            "127.0.0.1",
            "127.0.0.1:9326",
            "[::1]:9326",
            "::1",
            "localhost:9326",
            "orders-cmq-0:9326",
            "LOCALHOST",
            "orders-cmq.shop.svc:9326",
            "orders-cmq-0.orders-cmq.shop.svc.cluster.local",
            "node.internal",
            "mq.test:9324",
        ] {
            assert!(is_local(host), "{host}");
        }
        for host in [
            "",
            ":9326",
            "evil.example",
            "evil.example:9326",
            "127.0.0.1.evil.example",
            "svc.evil.example",
            "[x]",
        ] {
            assert!(!is_local(host), "{host}");
        }
    }

    #[test]
    fn pages_of_other_sites_are_told_from_clients_and_own_pages() {
        let host = ("host", "127.0.0.1:9324");
        for taken in [
            &[host] as &[_],
            &[],
            &[host, ("sec-fetch-site", "none")],
            &[host, ("sec-fetch-mode", "cors")],
            &[host, ("origin", "http://127.0.0.1:9324"), ("sec-fetch-site", "same-origin")],
            &[host, ("referer", "http://127.0.0.1:9324/queues?x=http://a/")],
        ] {
            assert_eq!(check_page(&head(taken)), Ok(()), "{taken:?}");
        }
        for refused in [
            ("origin", "http://evil.example"),
            ("origin", "null"),
            ("origin", "http://127.0.0.1:3000"),
            ("referer", "http://evil.example/127.0.0.1:9324"),
            ("sec-fetch-site", "cross-site"),
            ("sec-fetch-site", "same-site"),
        ] {
            assert!(check_page(&head(&[host, refused])).is_err(), "{refused:?}");
        }
    }

    #[test]
    fn only_browsers_must_say_who_sent_them() {
        let is_taken = |headers: &[_]| check_call(&head(headers), [10, 0, 0, 7].into()).is_ok();
        let chrome = ("user-agent", "Mozilla/5.0 AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0");
        assert!(!is_taken(&[chrome]));
        assert!(is_taken(&[chrome, ("sec-fetch-site", "none")]));
        assert!(is_taken(&[("user-agent", "Mozilla/5.0 (Windows NT 10.0; en-US) PowerShell/7.5.0")]));
    }

    #[test]
    fn names_that_were_pointed_here_count_from_this_machine_only() {
        let foreign = head(&[("host", "mq.example.com:9324")]);
        for (peer, is_taken) in [
            ("127.0.0.1", false),
            ("::1", false),
            ("::ffff:127.0.0.1", false),
            ("127.0.0.6", true),
            ("10.0.0.7", true),
        ] {
            assert_eq!(check(&foreign, peer.parse().unwrap()).is_ok(), is_taken, "{peer}");
        }
        assert_eq!(check(&head(&[]), Ipv4Addr::LOCALHOST.into()), Ok(()));
    }
}
