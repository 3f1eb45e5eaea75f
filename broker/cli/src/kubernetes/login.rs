//! How a member of a team gets in without rights in the Broker's namespace: by tokens of the team's ServiceAccount `cmq-console`.

use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, anyhow};
use cmq_admin::access::CONSOLE_ACCOUNT;
use k8s_openapi::api::authentication::v1::{TokenRequest, TokenRequestSpec};
use k8s_openapi::api::core::v1::ServiceAccount;
use kube::api::{ObjectMeta, PostParams};
use kube::config::AuthInfo;
use kube::{Api, Client, Config};
use tokio::sync::watch;

use super::{BrokerId, explain};
use crate::terminal::{self, note};

const TOKEN_SECONDS: i64 = 3_600;
const RENEW_AFTER: Duration = Duration::from_secs(50 * 60);
/// Timers stand still while a laptop sleeps, so the wall clock is polled.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// The two tokens have different audiences, so the broker gets none that the API server would take.
pub(super) struct Login {
    /// The token for the broker.
    pub(super) token: watch::Receiver<String>,
    /// A client of the API server that acts as the ServiceAccount.
    pub(super) client: watch::Receiver<Client>,
}

impl Login {
    /// Requests the tokens with the user's rights, and renews them until the process ends.
    pub(super) async fn start(user: Client, config: Config, broker: &BrokerId) -> Result<Self> {
        let account = Account { api: Api::default_namespaced(user), config, audience: broker.host() };
        let (token, client) = account.credentials().await?;
        let ((tokens, token), (clients, client)) = (watch::channel(token), watch::channel(client));
        tokio::spawn(async move {
            let mut due = SystemTime::now() + RENEW_AFTER;
            loop {
                tokio::time::sleep(CHECK_INTERVAL).await;
                if SystemTime::now() >= due
                    && let Ok((token, client)) = account.credentials().await.inspect_err(terminal::report)
                {
                    clients.send_replace(client);
                    tokens.send_replace(token);
                    due = SystemTime::now() + RENEW_AFTER;
                }
            }
        });
        Ok(Self { token, client })
    }
}

struct Account {
    api: Api<ServiceAccount>,
    config: Config,
    audience: String,
}

impl Account {
    async fn credentials(&self) -> Result<(String, Client)> {
        let auth_info = AuthInfo { token: Some(self.token(Vec::new()).await?.into()), ..AuthInfo::default() };
        let mut config = self.config.clone();
        config.auth_info = auth_info;
        Ok((self.token(vec![self.audience.clone()]).await?, config.try_into()?))
    }

    /// Without audiences, the token is for the API server.
    async fn token(&self, audiences: Vec<String>) -> Result<String> {
        let spec =
            TokenRequestSpec { audiences, expiration_seconds: Some(TOKEN_SECONDS), bound_object_ref: None };
        let (request, params) = (TokenRequest { spec, ..TokenRequest::default() }, PostParams::default());
        let mut response = self.api.create_token_request(CONSOLE_ACCOUNT, &params, &request).await;
        if matches!(&response, Err(kube::Error::Api(status)) if status.code == 404) {
            self.create().await?;
            response = self.api.create_token_request(CONSOLE_ACCOUNT, &params, &request).await;
        }
        Ok(response.map_err(explain_login)?.status.context("the API server has issued no token")?.token)
    }

    async fn create(&self) -> Result<()> {
        let metadata = ObjectMeta { name: Some(CONSOLE_ACCOUNT.into()), ..ObjectMeta::default() };
        let account = ServiceAccount {
            metadata,
            automount_service_account_token: Some(false),
            ..ServiceAccount::default()
        };
        match self.api.create(&PostParams::default(), &account).await {
            Ok(_) => note(format_args!(
                "Created ServiceAccount {}/{CONSOLE_ACCOUNT}.",
                self.config.default_namespace
            )),
            Err(kube::Error::Api(status)) if status.code == 409 => {}
            Err(error) => return Err(explain_login(error)),
        }
        Ok(())
    }
}

fn explain_login(error: kube::Error) -> anyhow::Error {
    match error {
        kube::Error::Api(status) if status.is_forbidden() => anyhow!(
            "{}\nAsk for the role edit in this namespace, or for the chart's role cmq-on-call in that of the Broker.",
            status.message
        ),
        error => explain(error),
    }
}
