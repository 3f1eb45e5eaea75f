//! Where the key for an endpoint comes from. `aws-config` reads profiles, and asks SSO, STS and the metadata services.
//!
//! Its default chain would ask AWS whatever the endpoint is, and knows no prefix of variables. So the order of the sources is here.

use std::path::PathBuf;

use anyhow::{Context, Result, anyhow};
use aws_config::ecs::EcsCredentialsProvider;
use aws_config::imds::credentials::ImdsCredentialsProvider;
use aws_config::meta::credentials::CredentialsProviderChain;
use aws_config::profile::{self, ProfileFileCredentialsProvider};
use aws_config::provider_config::ProviderConfig;
use aws_config::web_identity_token::WebIdentityTokenCredentialsProvider;
use aws_credential_types::Credentials;
use aws_credential_types::provider::ProvideCredentials;
use aws_runtime::env_config::file::{EnvConfigFileKind, EnvConfigFiles};
use aws_types::os_shim_internal::{Env, Fs};
use aws_types::region::Region;
use tokio::sync::Mutex;

use super::{HELP, Options, connector, web_identity};
use crate::input;
use crate::retry::Failure;

const DEFAULT_PROFILE: &str = "default";
const TOKEN_FILE: &str = "AWS_WEB_IDENTITY_TOKEN_FILE";

/// Held while a profile's `credential_process` may run. Whoever waits for any child process must hold it too, or takes its exit status.
pub(crate) static CHILD_PROCESSES: Mutex<()> = Mutex::const_new(());

/// Everything is read anew for each key, so that a new sign-in counts.
pub(super) struct Sources {
    options: Options,
    pub(super) region: String,
    /// Whether AWS may be asked for a key although no profile is named.
    asks_aws: bool,
}

impl Sources {
    pub(super) fn new(options: &Options, host: &str) -> Self {
        // Beside a binding with a prefix, the identity of the pod belongs to the handler.
        let asks_aws = cmq_aws::is_hosted(host) && options.prefix.is_empty();
        Self { options: options.clone(), region: options.region(host), asks_aws }
    }

    /// The first of these that is given: `--profile`, a key in the environment, `AWS_PROFILE`, the default profile, a token, the
    /// role of the container, that of the instance. One that fails ends the search, because the next has another identity.
    ///
    /// What has given a key before is worth a retry: its server may be down, or the user may sign in again.
    pub(super) async fn load(&self, is_renewal: bool) -> Result<Credentials, Failure> {
        let options = &self.options;
        let variable = |name: &str| options.variable(name);
        let has_token = variable(TOKEN_FILE).is_some();
        let key = if options.profile.is_none() && variable("AWS_ACCESS_KEY_ID").is_some() {
            fixed_key(variable)
        } else if let Some(name) = options.profile.clone().or_else(|| variable("AWS_PROFILE")) {
            self.of_profile(&name).await.with_context(|| format!("profile {name}"))
        } else if self.asks_aws && !(has_token && variable(web_identity::ENDPOINT).is_some()) {
            self.of_surroundings().await
        } else if let Some(file) = variable(TOKEN_FILE) {
            // Beside a binding with a prefix, the default profile belongs to the handler.
            match self.fixed_default_key().await {
                Ok(key) if options.prefix.is_empty() => Ok(key),
                _ => return web_identity::exchange(options, file.as_ref()).await,
            }
        } else {
            self.fixed_default_key().await.context("profile default")
        };
        key.map_err(|error| Failure::transient_if(is_renewal, anyhow!("no key for SQS: {error:#}\n{HELP}")))
    }

    async fn of_profile(&self, name: &str) -> Result<Credentials> {
        ask(&self.profile(name, &self.config()?)?).await
    }

    async fn of_surroundings(&self) -> Result<Credentials> {
        let config = self.config()?;
        let chain = CredentialsProviderChain::first_try("profile", self.profile(DEFAULT_PROFILE, &config)?)
            .or_else("token", WebIdentityTokenCredentialsProvider::builder().configure(&config).build())
            .or_else("container", EcsCredentialsProvider::builder().configure(&config).build())
            .or_else("instance", ImdsCredentialsProvider::builder().configure(&config).build());
        ask(&chain).await
    }

    /// The key that is written in the default profile. This asks nobody, and runs no program.
    async fn fixed_default_key(&self) -> Result<Credentials> {
        let name = Some(DEFAULT_PROFILE.into());
        let profiles = profile::load(&Fs::real(), &Env::real(), &self.files()?, name).await?;
        fixed_key(|name| profiles.get(name).filter(|value| !value.is_empty()).map(String::from))
    }

    fn profile(&self, name: &str, config: &ProviderConfig) -> Result<ProfileFileCredentialsProvider> {
        let builder = ProfileFileCredentialsProvider::builder().configure(config);
        Ok(builder.profile_files(self.files()?).profile_name(name).build())
    }

    fn config(&self) -> Result<ProviderConfig> {
        let config = ProviderConfig::without_region().with_region(Some(Region::new(self.region.clone())));
        Ok(config.with_http_client(connector::client(&self.options.tls())?))
    }

    /// The library would take a file in UTF-16 for an empty one.
    fn files(&self) -> Result<EnvConfigFiles> {
        let config = self.read("AWS_CONFIG_FILE", ".aws/config")?;
        let credentials = self.read("AWS_SHARED_CREDENTIALS_FILE", ".aws/credentials")?;
        let files = EnvConfigFiles::builder().with_contents(EnvConfigFileKind::Config, config);
        Ok(files.with_contents(EnvConfigFileKind::Credentials, credentials).build())
    }

    /// A missing file is empty.
    fn read(&self, variable: &str, in_home: &str) -> Result<String> {
        let path = self.options.variable(variable).map(PathBuf::from);
        let path = path.or_else(|| Some(std::env::home_dir()?.join(in_home)));
        path.filter(|path| path.exists()).map_or(Ok(String::new()), |path| input::text(&path))
    }
}

async fn ask(provider: &impl ProvideCredentials) -> Result<Credentials> {
    let _turn = CHILD_PROCESSES.lock().await;
    Ok(provider.provide_credentials().await?)
}

fn fixed_key(lookup: impl Fn(&str) -> Option<String>) -> Result<Credentials> {
    let required = |name: &str| lookup(name).with_context(|| format!("{name} is not set"));
    let (id, secret) = (required("AWS_ACCESS_KEY_ID")?, required("AWS_SECRET_ACCESS_KEY")?);
    Ok(Credentials::new(id, secret, lookup("AWS_SESSION_TOKEN"), None, "cmq"))
}
