//! The files of the console, with the headers that keep message bodies from becoming code in a browser.

use std::borrow::Cow;

use bytes::Bytes;
use cmq_access::people::SignIn;
use cmq_net::http::Response;
use http_body_util::Full;
use hyper::header::HeaderValue;

/// Finds a file of the console by the path of its URL, without the first slash.
pub type Assets = fn(&str) -> Option<Cow<'static, [u8]>>;

const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; \
    trusted-types lit-html";

/// The files hold no data, so they need no key, and a link on any site may lead to them.
pub(super) fn find(assets: Assets, path: &str, sign_in: Option<&SignIn>) -> Option<Response> {
    let name = if path == "/" { "index.html" } else { path.strip_prefix('/')? };
    let mut response = Response::new(Full::new(Bytes::from_owner(assets(name)?)));
    for (header, value) in [
        ("content-type", content_type(name)),
        ("x-content-type-options", "nosniff"),
        ("referrer-policy", "same-origin"),
        // After an upgrade, a browser must not mix old modules with new ones.
        ("cache-control", "no-cache"),
    ] {
        response.headers_mut().insert(header, HeaderValue::from_static(value));
    }
    let origins =
        String::from_iter(sign_in.into_iter().flat_map(SignIn::origins).map(|origin| format!(" {origin}")));
    let policy = HeaderValue::try_from(format!("{POLICY}; connect-src 'self'{origins}")).ok()?;
    response.headers_mut().insert("content-security-policy", policy);
    Some(response)
}

fn content_type(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    }
}
