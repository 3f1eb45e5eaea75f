//! Configures `object_store` for each cloud.
//!
//! Only the variables that are named here reach it. Its own `from_env` takes dozens more, and keeps line ends in their values.

use std::io;

use hyper::Uri;
use object_store::RetryConfig;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Aws};
use object_store::azure::{AzureConfigKey as Azure, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey as Google};

use super::bucket::Bucket;
use super::environment::{CA_BUNDLE, MAX_ATTEMPTS, attempts, either, endpoint, variable};
use super::transport::Transport;

/// Stands for the bucket in an endpoint that has it in its host name.
const BUCKET: &str = "{bucket}";
/// Region prefixes and domains of the AWS partitions that are not under `amazonaws.com`.
const PARTITIONS: [(&str, &str); 6] = [
    ("cn-", "amazonaws.com.cn"),
    ("eusc-", "amazonaws.eu"),
    ("eu-isoe-", "cloud.adc-e.uk"),
    ("us-iso-", "c2s.ic.gov"),
    ("us-isob-", "sc2s.sgov.gov"),
    ("us-isof-", "csp.hci.ic.gov"),
];

/// The ways to authenticate, each with all variables that it needs and their settings.
type Credentials<'a, Key> = &'a [&'a [(&'a str, Key)]];

const AWS_CREDENTIALS: Credentials<'static, Aws> = &[
    &[("AWS_ACCESS_KEY_ID", Aws::AccessKeyId), ("AWS_SECRET_ACCESS_KEY", Aws::SecretAccessKey)],
    &[("AWS_ROLE_ARN", Aws::RoleArn), ("AWS_WEB_IDENTITY_TOKEN_FILE", Aws::WebIdentityTokenFile)],
    &[
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", Aws::ContainerCredentialsFullUri),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", Aws::ContainerAuthorizationTokenFile),
    ],
];
const GOOGLE_CREDENTIALS: Credentials<'static, Google> = &[
    &[("GOOGLE_SERVICE_ACCOUNT_KEY", Google::ServiceAccountKey)],
    &[("GOOGLE_APPLICATION_CREDENTIALS", Google::ApplicationCredentials)],
];
const AZURE_CLIENT: (&str, Azure) = ("AZURE_CLIENT_ID", Azure::ClientId);
const AZURE_TENANT: (&str, Azure) = ("AZURE_TENANT_ID", Azure::AuthorityId);
const AZURE_CREDENTIALS: Credentials<'static, Azure> = &[
    &[("AZURE_STORAGE_ACCOUNT_KEY", Azure::AccessKey)],
    &[("AZURE_STORAGE_SAS_TOKEN", Azure::SasKey)],
    &[AZURE_CLIENT, AZURE_TENANT, ("AZURE_FEDERATED_TOKEN_FILE", Azure::FederatedTokenFile)],
    &[AZURE_CLIENT, AZURE_TENANT, ("AZURE_CLIENT_SECRET", Azure::ClientSecret)],
];

/// The bucket of `SCHEME://NAME`.
pub(super) fn open(scheme: &str, name: &str, instance_metadata: bool) -> io::Result<Bucket> {
    match scheme {
        "s3" | "gs" | "az" if name.is_empty() => {
            Err(io::Error::other(format!("the bucket is missing: {scheme}://BUCKET/FOLDER/")))
        }
        "s3" => amazon(name, instance_metadata),
        "gs" => google(name, instance_metadata),
        "az" => azure(name, instance_metadata),
        _ => Err(io::Error::other(
            "allowed are a path, s3://BUCKET/KEY, gs://BUCKET/KEY, az://CONTAINER/KEY, and -",
        )),
    }
}

fn amazon(bucket: &str, instance_metadata: bool) -> io::Result<Bucket> {
    let mut settings = credentials(AWS_CREDENTIALS, instance_metadata)?;
    if settings.is_empty()
        && variable("AWS_EC2_METADATA_DISABLED").is_some_and(|it| it.eq_ignore_ascii_case("true"))
    {
        return Err(io::Error::other(
            "no credentials: --instance-metadata has no effect while AWS_EC2_METADATA_DISABLED is true",
        ));
    }
    let region = variable(either("AWS_REGION", "AWS_DEFAULT_REGION")).unwrap_or_else(|| "us-east-1".into());
    let address =
        address(bucket, endpoint(either("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"))?.as_deref(), &region);
    if address.parse::<Uri>().is_err() {
        return Err(io::Error::other(format!("{address} is no address of a bucket: https://HOST/BUCKET")));
    }
    if settings.iter().any(|(key, _)| *key == Aws::RoleArn) {
        let sts = endpoint(either("AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"))?;
        settings.push((
            Aws::StsEndpoint,
            sts.unwrap_or_else(|| format!("https://sts.{region}.{}", domain(&region))),
        ));
    }
    settings.extend(present([
        (Aws::Token, variable("AWS_SESSION_TOKEN")),
        (Aws::RoleSessionName, variable("AWS_ROLE_SESSION_NAME")),
        (Aws::MetadataEndpoint, endpoint("AWS_EC2_METADATA_SERVICE_ENDPOINT")?),
    ]));
    let builder = AmazonS3Builder::new()
        .with_bucket_name(bucket)
        .with_region(&region)
        // With this style `object_store` does not append the bucket, which the address has in its host or path.
        .with_virtual_hosted_style_request(true)
        .with_endpoint(address)
        .with_disable_bulk_delete(true)
        .with_retry(no_retries());
    let transport = Transport::new(either("AWS_CA_BUNDLE", CA_BUNDLE), Some(region))?;
    let builder = settings.into_iter().fold(builder, |builder, (key, value)| builder.with_config(key, value));
    Bucket::in_s3(builder, transport, attempts(either("AWS_MAX_ATTEMPTS", MAX_ATTEMPTS))?)
}

fn google(bucket: &str, instance_metadata: bool) -> io::Result<Bucket> {
    let settings = credentials(GOOGLE_CREDENTIALS, instance_metadata)?;
    // The errors of `object_store` for these two mistakes would quote the key.
    if settings.iter().any(|(key, value)| value.starts_with('{') != (*key == Google::ServiceAccountKey)) {
        return Err(io::Error::other(
            "GOOGLE_SERVICE_ACCOUNT_KEY takes a JSON object, and GOOGLE_APPLICATION_CREDENTIALS the path of a file",
        ));
    }
    let builder = google_builder(bucket, endpoint("GOOGLE_BASE_URL")?.as_deref())
        .with_http_connector(Transport::new(CA_BUNDLE, None)?);
    let builder = settings.into_iter().fold(builder, |builder, (key, value)| builder.with_config(key, value));
    Bucket::new(builder.build().map_err(io::Error::other)?, attempts(MAX_ATTEMPTS)?)
}

/// Always sets the base URL. Otherwise `gcs_base_url` in the key would count, and whoever writes the key could redirect backups.
fn google_builder(bucket: &str, endpoint: Option<&str>) -> GoogleCloudStorageBuilder {
    GoogleCloudStorageBuilder::new()
        .with_base_url(endpoint.unwrap_or("https://storage.googleapis.com"))
        .with_bucket_name(bucket)
        .with_disable_bulk_delete(true)
        .with_retry(no_retries())
}

fn azure(container: &str, instance_metadata: bool) -> io::Result<Bucket> {
    let account = variable("AZURE_STORAGE_ACCOUNT_NAME")
        .ok_or_else(|| io::Error::other("set AZURE_STORAGE_ACCOUNT_NAME"))?;
    let mut settings = credentials(AZURE_CREDENTIALS, instance_metadata)?;
    settings.extend(present([
        (Azure::Endpoint, endpoint("AZURE_STORAGE_ENDPOINT")?),
        (Azure::AuthorityHost, endpoint("AZURE_AUTHORITY_HOST")?),
        (Azure::MsiEndpoint, endpoint("IDENTITY_ENDPOINT")?),
        // The client id alone selects one of several managed identities.
        (Azure::ClientId, variable("AZURE_CLIENT_ID")),
    ]));
    let builder = MicrosoftAzureBuilder::new()
        .with_account(account)
        .with_container_name(container)
        .with_retry(no_retries())
        .with_http_connector(Transport::new(CA_BUNDLE, None)?);
    let builder = settings.into_iter().fold(builder, |builder, (key, value)| builder.with_config(key, value));
    Bucket::new(builder.build().map_err(io::Error::other)?, attempts(MAX_ATTEMPTS)?)
}

/// The settings of the first way whose variables are all set. Without settings `object_store` asks the instance metadata service, and
/// so acts with the rights of the machine: that needs `instance_metadata`.
fn credentials<Key: Copy>(
    ways: Credentials<'_, Key>,
    instance_metadata: bool,
) -> io::Result<Vec<(Key, String)>> {
    let complete: Option<Vec<_>> =
        ways.iter().find_map(|way| way.iter().map(|(name, key)| Some((*key, variable(name)?))).collect());
    complete.or_else(|| instance_metadata.then(Vec::new)).ok_or_else(|| {
        let ways: Vec<_> = ways
            .iter()
            .map(|way| way.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(" and "))
            .collect();
        io::Error::other(format!("no credentials: set {}; or allow --instance-metadata", ways.join(", or ")))
    })
}

fn present<Key>(
    settings: impl IntoIterator<Item = (Key, Option<String>)>,
) -> impl Iterator<Item = (Key, String)> {
    settings.into_iter().filter_map(|(key, value)| Some((key, value?)))
}

/// [`Bucket`] does the retries.
fn no_retries() -> RetryConfig {
    RetryConfig { max_retries: 0, ..RetryConfig::default() }
}

fn domain(region: &str) -> &'static str {
    let partition = PARTITIONS.into_iter().find(|(prefix, _)| region.starts_with(*prefix));
    partition.map_or("amazonaws.com", |(_, domain)| domain)
}

fn address(bucket: &str, endpoint: Option<&str>, region: &str) -> String {
    let domain = domain(region);
    match endpoint {
        Some(endpoint) if endpoint.contains(BUCKET) => endpoint.replace(BUCKET, bucket),
        Some(endpoint) => format!("{}/{bucket}", endpoint.trim_end_matches('/')),
        // Amazon's certificate is not for such a host.
        None if bucket.contains('.') => format!("https://s3.{region}.{domain}/{bucket}"),
        None => format!("https://{bucket}.s3.{region}.{domain}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_base_url_of_google_is_never_left_to_the_key() {
        let base_url = |endpoint| google_builder("b", endpoint).get_config_value(&Google::BaseUrl).unwrap();
        assert_eq!(base_url(None), "https://storage.googleapis.com");
        assert_eq!(base_url(Some("http://127.0.0.1")), "http://127.0.0.1");
    }

    #[test]
    fn the_region_decides_the_partition() {
        for (region, expected) in [
            ("cn-north-1", "https://b.s3.cn-north-1.amazonaws.com.cn"),
            ("eusc-de-east-1", "https://b.s3.eusc-de-east-1.amazonaws.eu"),
            ("us-gov-west-1", "https://b.s3.us-gov-west-1.amazonaws.com"),
            ("us-isob-east-1", "https://b.s3.us-isob-east-1.sc2s.sgov.gov"),
        ] {
            assert_eq!(address("b", None, region), expected);
        }
    }

    #[test]
    fn the_bucket_is_in_the_host_or_in_the_path() {
        for (bucket, endpoint, expected) in [
            ("b", None, "https://b.s3.eu-west-3.amazonaws.com"),
            ("b.c", None, "https://s3.eu-west-3.amazonaws.com/b.c"),
            ("b", Some("http://b.example:9000/"), "http://b.example:9000/b"),
            ("b", Some("https://{bucket}.cos.example"), "https://b.cos.example"),
        ] {
            assert_eq!(address(bucket, endpoint, "eu-west-3"), expected);
        }
    }
}
