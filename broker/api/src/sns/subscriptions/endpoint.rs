//! `user:password@` in the URL of an endpoint. It is stored as an `Authorization` header, so nothing that shows URLs can reveal it.

use base64::prelude::{BASE64_STANDARD, Engine};
use cmq_engine::catalogue::Labels;
use cmq_topics::{ENDPOINT_USER, HttpTarget, Secret};

use crate::percent;
use crate::sns::Error;

const MASK: &str = "****";

/// The target for a URL. `labels` get what [`show`] needs.
pub(in crate::sns) fn parse(url: &str, labels: &mut Labels) -> Result<HttpTarget, Error> {
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let Some((userinfo, _)) = authority.rsplit_once('@') else {
        return Ok(HttpTarget { url: url.to_owned(), ..HttpTarget::default() });
    };
    let (user, password) = userinfo.split_once(':').unwrap_or((userinfo, ""));
    // Without a password, the user is a token.
    let masked = if password.is_empty() { MASK.to_owned() } else { format!("{user}:{MASK}") };
    if userinfo == masked {
        return Err(Error::invalid("Endpoint Reason: the password is masked; give the real one"));
    }
    if !userinfo.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(Error::invalid(
            "Endpoint Reason: percent-encode special characters in user and password",
        ));
    }
    *labels = labels.with(&[(ENDPOINT_USER.into(), Some(masked.into()))]);
    // A plus sign stands for a space only in forms.
    let pair = format!("{user}:{password}").replace('+', "%2B");
    Ok(HttpTarget {
        url: format!("{scheme}://{}", &rest[userinfo.len() + 1..]),
        authorization: Some(Secret(format!(
            "Basic {}",
            BASE64_STANDARD.encode(percent::decode(pair.as_bytes()))
        ))),
        ..HttpTarget::default()
    })
}

/// The URL as SNS shows it, which Terraform compares with its configuration.
pub(super) fn show(target: &HttpTarget, labels: &Labels) -> String {
    match labels.get(ENDPOINT_USER) {
        Some(masked) => target.url.replacen("://", &format!("://{masked}@"), 1),
        None => target.url.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_leave_the_url() {
        for (given, sent, shown) in [
            ("", None, ""),
            ("me:a+b%2F:@c@", Some("me:a+b/:@c"), "me:****@"),
            ("me%40shop:p@", Some("me@shop:p"), "me%40shop:****@"),
            ("token@", Some("token:"), "****@"),
            ("token:@", Some("token:"), "****@"),
        ] {
            let (url, mut labels) =
                (|user| format!("https://{user}[::1]:81/a@b?c=d://e@f"), Labels::default());
            let target = parse(&url(given), &mut labels).unwrap();
            assert_eq!((show(&target, &labels), target.url), (url(shown), url("")));
            let header = sent.map(|pair| format!("Basic {}", BASE64_STANDARD.encode(pair)));
            assert_eq!(target.authorization.map(|secret| secret.0), header);
        }
        for user in ["me:****", "****", "m\ne:secret"] {
            let error = parse(&format!("http://{user}@[::1]"), &mut Labels::default()).unwrap_err();
            assert!(!error.text.contains("secret"));
        }
    }
}
