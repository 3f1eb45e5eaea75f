//! What keeps the pages of other sites, which a browser of the operator may have open, away from the admin API.
//!
//! A page can make a browser send requests anywhere. Reading is refused to names that only a hostile page would make up for
//! this address; changing asks for a header that a page cannot set for another origin, and for no other origin.

use hyper::http::request::Parts;
use hyper::{Method, StatusCode};

use super::error::ApiError;
use crate::pages::{self, Foreign, LOCAL_HOSTS};

/// The header that calls must have which change something; its value says who asks.
pub(super) const REQUESTED_BY: &str = "x-requested-by";

/// Refuses what a page of another site may have sent.
pub(super) fn check(head: &Parts) -> Result<(), ApiError> {
    pages::check_host(head)?;
    pages::check_page(head)?;
    let changes = head.method != Method::GET && head.method != Method::HEAD;
    let by = head.headers.get(REQUESTED_BY).map_or(&[][..], |by| by.as_bytes());
    if changes && by.trim_ascii().is_empty() {
        let message = "a call that changes something needs the header X-Requested-By";
        return Err(ApiError::new(StatusCode::FORBIDDEN, "header_missing", message)
            .allowing("X-Requested-By: any text that says who asks"));
    }
    Ok(())
}

impl From<Foreign> for ApiError {
    fn from(foreign: Foreign) -> Self {
        let message = foreign.to_string();
        match foreign {
            Foreign::Host(_) => {
                Self::new(StatusCode::FORBIDDEN, "host_not_allowed", message).allowing(LOCAL_HOSTS)
            }
            Foreign::Page(_) | Foreign::Push => {
                Self::new(StatusCode::FORBIDDEN, "origin_not_allowed", message)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use hyper::Request;

    use super::*;

    #[test]
    fn what_pages_send_is_refused() {
        let code = |method: &str, headers: &[(&str, &str)]| {
            let mut request = Request::builder().method(method).uri("/api/v1/queues");
            for (name, value) in headers {
                request = request.header(*name, *value);
            }
            check(&request.body(()).unwrap().into_parts().0).err().map(|error| error.code)
        };
        let host = ("host", "127.0.0.1:9326");
        let by = ("x-requested-by", "me");
        assert_eq!(code("GET", &[host]), None);
        assert_eq!(code("GET", &[("host", "evil.example")]), Some("host_not_allowed"));
        assert_eq!(code("GET", &[]), None);
        assert_eq!(code("GET", &[host, ("origin", "http://evil.example")]), Some("origin_not_allowed"));
        assert_eq!(code("DELETE", &[host]), Some("header_missing"));
        assert_eq!(code("DELETE", &[host, ("x-requested-by", " ")]), Some("header_missing"));
        assert_eq!(code("DELETE", &[host, by]), None);
        assert_eq!(code("POST", &[host, by, ("origin", "null")]), Some("origin_not_allowed"));
        assert_eq!(code("POST", &[host, by, ("origin", "http://127.0.0.1:9326")]), None);
    }
}
