//! Which broker a command talks to.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use tokio::sync::watch;

use crate::client::{Client, Endpoint};
use crate::input;
use crate::kubernetes::{self, Namespace, Subject};
use crate::sign_in::SignIn;
use crate::transport::{Tls, parse_url};

const LOCAL_URL: &str = "http://127.0.0.1:9326";
const TOKEN_COMMAND: &str = "CMQ_TOKEN_COMMAND";
const PLUGIN_NAME: &str = "kubectl-cmq";

#[derive(Args)]
#[command(next_help_heading = "Connection")]
pub(crate) struct Target {
    /// Connect to the broker at this admin or console URL [env: CMQ_URL] [default: http://127.0.0.1:9326]
    #[arg(long, global = true)]
    #[allow(rustdoc::bare_urls, rustdoc::broken_intra_doc_links, reason = "the comment is help text")]
    url: Option<String>,
    /// Read the console key from this file, if the broker asks for one
    #[arg(long, global = true, env = "CMQ_CONSOLE_KEY", hide_env_values = true, value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// Sign in with the ID token or ExecCredential that this shell command prints; --url is then the address of the sign-in
    #[arg(long, global = true, env = TOKEN_COMMAND, hide_env_values = true, value_name = "CMD")]
    token_command: Option<String>,
    /// Connect with TLS, using ca.crt, tls.crt and tls.key from this directory
    #[arg(long, global = true, env = "CMQ_ADMIN_TLS", value_name = "DIR")]
    tls: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) kubernetes: kubernetes::Options,
}

impl Target {
    /// `CMQ_URL` does not count here: a forgotten variable must not redirect `kubectl cmq purge`.
    pub(crate) fn is_kubernetes(&self) -> bool {
        let has_options = match self.token_command() {
            Some(_) => self.kubernetes.is_any_set_beside_namespace(),
            None => self.kubernetes.is_any_set(),
        };
        has_options || (is_plugin() && self.url.is_none())
    }

    /// Whether calls carry a person's token.
    pub(crate) fn signs_in(&self) -> bool {
        self.token_command().is_some() && !self.is_kubernetes()
    }

    /// An empty one switches the variable off.
    fn token_command(&self) -> Option<&str> {
        self.token_command.as_deref().map(str::trim).filter(|command| !command.is_empty())
    }

    /// A command for the user's shell that reaches the same broker. It leaves out the key of a console link, and the token's command.
    pub(crate) fn command_line(&self, client: &Client, arguments: &[&str]) -> String {
        let broker = client.namespace().map(|namespace| namespace.broker().to_string());
        let link = self.url.clone().or_else(|| input::variable("CMQ_URL").filter(|_| !self.is_kubernetes()));
        let url = link
            .map(|link| link.split_once('#').map_or(link.clone(), |(url, _)| format!("{url}#key=YOUR_KEY")));
        let is_by_flag = self.signs_in() && self.token_command() != input::variable(TOKEN_COMMAND).as_deref();
        let direct = [
            ("--url", url.as_deref()),
            ("--key-file", self.key_file.as_deref().and_then(Path::to_str)),
            ("--token-command", is_by_flag.then_some("YOUR_COMMAND")),
            ("--tls", self.tls.as_deref().and_then(Path::to_str)),
        ];
        let flags = direct
            .into_iter()
            .chain(self.kubernetes.flags(broker.as_deref()))
            .filter_map(|(flag, value)| Some([flag, value?]));
        let words = Vec::from_iter(arguments.iter().copied().chain(flags.flatten()).map(shell_word));
        format!("{} {}", if is_plugin() { "kubectl cmq" } else { "cmq" }, words.join(" "))
    }

    /// A client for a command that names no queue or topic.
    pub(crate) async fn connect(&self) -> Result<Client> {
        self.connect_through(0, Subject::Broker).await
    }

    /// A client for a command that creates a queue or topic. What no object declares belongs to no team.
    pub(crate) async fn connect_to_create(&self) -> Result<Client> {
        let client = self.connect().await?;
        if let Some(team) = client.namespace().and_then(Namespace::confinement) {
            bail!(
                "namespace {team} gets its queues and topics from manifests; for one without a manifest, name the Broker's namespace with -n"
            );
        }
        Ok(client)
    }

    /// A client of the broker that has a queue. `name` becomes what that broker calls it.
    pub(crate) async fn connect_to_queue(&self, name: &mut String) -> Result<Client> {
        let client = self.connect_through(0, Subject::Queue(name)).await?;
        client.resolve_queue(name).await?;
        Ok(client)
    }

    /// As [`Self::connect_to_queue`], for a topic.
    pub(crate) async fn connect_to_topic(&self, name: &mut String) -> Result<Client> {
        let client = self.connect_through(0, Subject::Topic(name)).await?;
        if let Some(namespace) = client.namespace() {
            *name = namespace.topic(&client, name).await?;
        }
        Ok(client)
    }

    /// `port` is the local one of a port forward; 0 takes a free one.
    pub(crate) async fn connect_through(&self, port: u16, subject: Subject<'_>) -> Result<Client> {
        if !self.is_kubernetes() {
            return Client::new(self.direct().await?);
        }
        ensure!(self.url.is_none(), "--url cannot be combined with the options for Kubernetes");
        Client::new(kubernetes::forward(&self.kubernetes, subject, port).await?)
    }

    /// A client of another broker's admin port, at `HOST:PORT`. It has the same scheme and certificate, and the key of `key_from`.
    pub(crate) fn connect_to_admin_port(
        &self,
        address: &str,
        key_from: Option<&Client>,
        remedy: &'static str,
    ) -> Result<Client> {
        let is_https = self.link().is_some_and(|link| link.trim().starts_with("https:"));
        let name = format!("{}://{address}", if is_https { "https" } else { "http" });
        let (url, tls, key) = (parse_url(&name)?, self.tls(), key_from.and_then(Client::key));
        Client::new(Endpoint { url, key, sign_in: None, namespace: None, tls, name, remedy })
    }

    fn link(&self) -> Option<String> {
        self.url.clone().or_else(|| std::env::var("CMQ_URL").ok())
    }

    fn tls(&self) -> Tls {
        self.tls.clone().map_or(Tls::System, Tls::Mutual)
    }

    async fn direct(&self) -> Result<Endpoint> {
        let link = self.link();
        ensure!(
            link.is_some() || !self.signs_in(),
            "--token-command and {TOKEN_COMMAND} need the address of the sign-in, in --url or CMQ_URL"
        );
        let link = link.as_deref().unwrap_or(LOCAL_URL).trim();
        let (url, key) = match link.split_once("#key=") {
            Some((url, key)) => (url, Some(key.to_owned())),
            None => (link, self.key_file.as_deref().map(read_key).transpose()?),
        };
        let mut endpoint = Endpoint {
            url: parse_url(url).context("invalid --url or CMQ_URL")?,
            key: key.map(|key| watch::channel(key).1),
            sign_in: None,
            namespace: None,
            tls: self.tls(),
            name: url.to_owned(),
            remedy: "Name a running broker with --url, and its credentials with --key-file or --tls. For Kubernetes, pass -n.",
        };
        if let Some(command) = self.token_command() {
            ensure!(
                endpoint.key.is_none(),
                "a console key cannot be combined with --token-command or {TOKEN_COMMAND}; leave one out"
            );
            let namespace = self.kubernetes.namespace.clone();
            endpoint.sign_in = Some(SignIn::start(command, &endpoint.url, namespace).await?);
            endpoint.remedy = "With --token-command, --url must be the address of the sign-in (--people-addr), and the token \
                one of its issuer and client id.";
        }
        Ok(endpoint)
    }
}

fn read_key(path: &Path) -> Result<String> {
    Ok(input::text(path).context("invalid --key-file or CMQ_CONSOLE_KEY")?.trim().to_owned())
}

fn is_plugin() -> bool {
    let program = PathBuf::from(std::env::args_os().next().unwrap_or_default());
    program.file_stem().is_some_and(|name| name == PLUGIN_NAME)
}

fn shell_word(word: &str) -> String {
    let is_plain = word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./:@".contains(&byte));
    if is_plain { word.into() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}
