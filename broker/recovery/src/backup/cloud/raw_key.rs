//! S3 keys that `object_store` cannot name or sign: those with empty segments, dot segments or control characters. Backups of 0.2.0
//! may have such keys.

use std::io;

use bytes::Bytes;
use cmq_base::sigv4::{self, Signer};
use hyper::header::AUTHORIZATION;
use hyper::{Request, Uri};
use object_store::aws::AwsCredentialProvider;
use time::OffsetDateTime;
use url::form_urlencoded;

use super::failure::Failure;

/// The path that `object_store` gets instead of the key.
pub(super) const PLACEHOLDER: &str = "KEY";

#[derive(Clone, Debug)]
pub(super) struct RawKey {
    key: String,
    credentials: AwsCredentialProvider,
}

impl RawKey {
    pub(super) fn new(key: &str, credentials: AwsCredentialProvider) -> Self {
        Self { key: key.to_owned(), credentials }
    }

    /// Replaces the placeholder in a request with the key, and signs the request again.
    pub(super) async fn rewrite(
        &self,
        request: &mut Request<Bytes>,
        region: &str,
        now: OffsetDateTime,
    ) -> Result<(), Failure> {
        let credential = self.credentials.get_credential().await?;
        let signer = Signer {
            id: credential.key_id.clone(),
            secret: credential.secret_key.clone(),
            token: credential.token.clone(),
            region: region.to_owned(),
            service: "s3",
        };
        let target = self.target(request.uri());
        *request.uri_mut() = target.parse::<Uri>().map_err(io::Error::other)?;
        request.headers_mut().remove(AUTHORIZATION);
        signer.sign(request, now).map_err(|error| Failure::Permanent(error.to_string()))
    }

    fn target(&self, uri: &Uri) -> String {
        let pairs: Vec<_> = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()).collect();
        let query: Vec<(&str, &str)> = pairs.iter().map(|(name, value)| (&**name, &**value)).collect();
        format!("{}{}", uri.path().trim_end_matches(PLACEHOLDER), sigv4::target(&self.key, &query))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use object_store::StaticCredentialProvider;
    use object_store::aws::AwsCredential;
    use time::macros::datetime;

    use super::*;

    #[tokio::test]
    async fn a_raw_key_is_signed_as_botocore_signs_it() {
        let credential =
            AwsCredential { key_id: "id".into(), secret_key: "secret".into(), token: Some("token".into()) };
        let key = RawKey::new("/a/../é", Arc::new(StaticCredentialProvider::new(credential)));
        let request = Request::put("/b/KEY?uploadId=x+y&partNumber=2").header("host", "127.0.0.1");
        let mut request = request.header(AUTHORIZATION, "stale").body(Bytes::from("body")).unwrap();
        key.rewrite(&mut request, "eu-west-3", datetime!(2030-01-31 03:00 UTC)).await.unwrap();
        assert_eq!(request.uri().to_string(), "/b//a/../%C3%A9?partNumber=2&uploadId=x%20y");
        let signature = request.headers()[AUTHORIZATION].to_str().unwrap().rsplit('=').next();
        assert_eq!(signature, Some("f83394a25b9f9bbac764c30f4cfe279645e62568aa52ca418236284c4e717b52"));
    }
}
