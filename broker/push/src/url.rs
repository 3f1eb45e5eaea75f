//! The URL of an endpoint. Errors never repeat it, because its query may hold a token.

use hyper::Uri;

pub(super) fn parse(text: &str) -> Result<Uri, String> {
    let url: Uri = text.parse().map_err(|error| {
        format!("the endpoint is not a URL ({error}); percent-encode spaces and special characters")
    })?;
    let (Some("http" | "https"), Some(authority)) = (url.scheme_str(), url.authority()) else {
        return Err("the endpoint must begin with http:// or https://".into());
    };
    if authority.as_str().contains('@') {
        return Err("the endpoint must not contain a user or password; use authorizationSecretRef, or a token in the query".into());
    }
    let has_port = authority.as_str() != authority.host();
    if host(&url).is_empty() || has_port && matches!(authority.port_u16(), None | Some(0)) {
        return Err("the endpoint needs a host, and its port must be 1 to 65535".into());
    }
    Ok(url)
}

/// The host in lower case, and without the brackets of an IPv6 address.
pub(super) fn host(url: &Uri) -> String {
    url.host().unwrap_or_default().trim_matches(['[', ']']).to_ascii_lowercase()
}

pub(super) fn port(url: &Uri) -> u16 {
    url.port_u16().unwrap_or(if url.scheme_str() == Some("https") { 443 } else { 80 })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_and_port_are_normalized() {
        let parts = |text| parse(text).map(|url| (host(&url), port(&url))).unwrap();
        assert_eq!(parts("https://Shop.Test/hook?a=b@c"), ("shop.test".into(), 443));
        assert_eq!(parts("http://[::1]:81"), ("::1".into(), 81));
    }

    #[test]
    fn a_bad_url_is_refused_with_its_fault() {
        for (text, fault) in [
            ("shop.test", "http://"),
            ("ftp://shop.test", "http://"),
            ("http://me:secret@shop.test", "password"),
            ("http://shop.test:65536", "port"),
            ("http://[]", "host"),
            ("http://shop.test:0", "port"),
            ("http://shop.test/a b", "percent-encode"),
        ] {
            assert!(parse(text).unwrap_err().contains(fault), "{text}");
        }
    }
}
