//! Which proxy leads to an API server. The rules are those of Go, and so of kubectl.

use std::net::IpAddr;

use anyhow::{Context, Result};
use http::Uri;
use ipnet::IpNet;

/// `proxy-url` of the kubeconfig always counts. Without it, the variables decide.
pub(super) fn choose(
    server: &Uri,
    configured: Option<String>,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Option<Uri>> {
    let either_case = |name: &str| variable(name).or_else(|| variable(&name.to_lowercase()));
    let (name, port) =
        if server.scheme_str() == Some("http") { ("HTTP_PROXY", 80) } else { ("HTTPS_PROXY", 443) };
    let host = server.host().unwrap_or_default().trim_matches(['[', ']']).to_lowercase();
    let port = server.port_u16().unwrap_or(port);
    let exceptions = either_case("NO_PROXY").unwrap_or_default().to_lowercase();
    let is_direct = host == "localhost"
        || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
        || exceptions.split(',').any(|entry| covers(entry.trim(), &host, port));
    let proxy = configured.filter(|url| !url.is_empty()).or_else(|| either_case(name).filter(|_| !is_direct));
    let url = proxy.map(|proxy| match proxy.split_once("://") {
        None => format!("http://{proxy}"),
        // The proxy resolves names under either scheme.
        Some(("socks5h", address)) => format!("socks5://{address}"),
        Some(_) => proxy,
    });
    // The error leaves the URL out, because it may hold a password.
    url.map(|url| url.parse()).transpose().with_context(|| format!("proxy-url or {name} is no URL"))
}

/// Whether an entry of `NO_PROXY` names a server.
fn covers(entry: &str, host: &str, port: u16) -> bool {
    let address = host.parse::<IpAddr>().ok();
    if let Ok(network) = entry.parse::<IpNet>().or_else(|_| entry.parse::<IpAddr>().map(IpNet::from)) {
        return address.is_some_and(|address| network.contains(&address));
    }
    let name = entry.strip_suffix(&format!(":{port}")).unwrap_or(entry);
    match (address, name.strip_prefix("*.").or_else(|| name.strip_prefix('.'))) {
        _ if entry == "*" => true,
        (Some(address), _) => name.trim_matches(['[', ']']).parse() == Ok(address),
        (None, Some(parent)) => host.ends_with(&format!(".{parent}")),
        (None, None) => !name.is_empty() && format!(".{host}").ends_with(&format!(".{name}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy(server: &str, configured: Option<&str>, exceptions: &str) -> Option<String> {
        let variable = |name: &str| match name {
            "HTTPS_PROXY" => Some("proxy.test:3128".to_owned()),
            "no_proxy" => Some(exceptions.to_owned()),
            _ => None,
        };
        choose(&server.parse().unwrap(), configured.map(Into::into), variable)
            .unwrap()
            .map(|url| url.to_string())
    }

    #[test]
    fn no_proxy_names_the_server() {
        for (server, direct, proxied) in [
            (
                "api.corp.test",
                "* CORP.test .corp.test *.test api.corp.test:443 <local>,,test,",
                ", orp.test proxy.test",
            ),
            ("corp.test:6443", "corp.test corp.test:6443", ".corp.test corp.test:443"),
            ("192.0.2.1:6443", "* 192.0.2.1 192.0.2.1:6443 192.0.2.0/24", "2.1 192.0.2.128/25 ::/0"),
            ("[2001:db8::1]", "2001:db8:0::1 [2001:db8::1]:443 2001:db8::/32", "2001:db8::1:443"),
        ] {
            let server = format!("https://{server}");
            for exceptions in direct.split(' ') {
                assert_eq!(proxy(&server, None, exceptions), None, "{server} {exceptions}");
            }
            for exceptions in proxied.split(' ') {
                let found = proxy(&server, None, exceptions);
                assert_eq!(found.as_deref(), Some("http://proxy.test:3128/"), "{server} {exceptions}");
            }
        }
    }

    #[test]
    fn only_the_kubeconfig_sends_loopback_and_plain_http_to_this_proxy() {
        for server in ["https://localhost", "https://127.0.0.1:6443", "https://[::1]", "http://corp.test"] {
            assert_eq!(proxy(server, None, ""), None, "{server}");
            assert_eq!(proxy(server, Some("socks5h://own.test:1"), "*").unwrap(), "socks5://own.test:1/");
        }
    }
}
