//! The servers of one comparison.

use std::path::Path;
use std::rc::Rc;
use std::slice;

use cmq_harness::error::Result;
use cmq_harness::process::{Ports, Program, Server};

use super::{PLAIN, PeersOptions, RABBITMQ, Row, Servers};
use crate::contender::delivery::Deliveries;
use crate::contender::{Sample, broker, redis};
use crate::delays::Delays;
use crate::load::{OpenPlan, Plan};
use crate::rabbitmq::{self, Nodes};
use crate::scenario::brokers::Brokers;
use crate::signer::Credentials;
use crate::tls::Certificate;
use crate::tool;

/// Servers, and the way in which clients reach them.
pub(super) enum Contender {
    Redis(Server),
    RabbitMq(Rc<Nodes>),
    RabbitMqTls(Rc<Nodes>, Rc<Certificate>),
    Release(Vec<Server>),
    Plain(Vec<Server>),
    Production(Vec<Server>, Rc<Certificate>),
}

/// Starts the contenders that `options` select, with their files in `dir`.
pub(super) async fn start(
    broker: &Program,
    release: Option<&Path>,
    servers: Servers,
    options: &PeersOptions,
    delays: &Delays,
    dir: &Path,
) -> Result<Vec<Contender>> {
    let tls = Rc::new(Certificate::create(dir.join("tls"))?);
    let has_tls = servers == Servers::One && !options.only_plain;
    let mut contenders = Vec::new();
    if !options.only_brokers {
        tool::check_installed(&["redis-server", "rabbitmq-server", "epmd"])?;
        if servers == Servers::One {
            contenders.push(Contender::Redis(redis::start(dir, delays).await?));
        }
        let nodes = Rc::new(Nodes::start(&dir.join("rabbitmq"), servers as usize, &tls, delays).await?);
        contenders.push(Contender::RabbitMq(nodes.clone()));
        contenders.extend(has_tls.then(|| Contender::RabbitMqTls(nodes, tls.clone())));
    }
    // A variable, because older releases would refuse the flag.
    let iops = options.volume()?.iops.map(|iops| ("CMQ_DISK_IOPS".to_owned(), iops.to_string()));
    let brokers = async |name: &str, mut program: Program| {
        program.environment.extend(iops.clone());
        let ports = Ports::reserve(servers as usize)?;
        Brokers::start(delays.applied_to(program, &ports)?, dir, name, &ports)
            .await
            .map(Brokers::into_servers)
    };
    if let Some(path) = release {
        let program = Program { path: path.into(), ..broker.clone() };
        contenders.push(Contender::Release(brokers("release", program).await?));
    }
    contenders.push(Contender::Plain(brokers("plain", broker.clone()).await?));
    if has_tls {
        let program = Credentials::of_benchmark().with_tls(broker.clone(), &tls, dir)?;
        contenders.push(Contender::Production(brokers("production", program).await?, tls.clone()));
    }
    Ok(contenders)
}

impl Contender {
    pub(super) async fn name(&self) -> Result<String> {
        Ok(match self {
            Self::Redis(server) => format!("Redis {}", redis::version(server).await?),
            Self::RabbitMq(nodes) => {
                format!("{RABBITMQ} {}", rabbitmq::version(nodes.servers()[0].client).await?)
            }
            Self::RabbitMqTls(..) => format!("{RABBITMQ}, TLS"),
            Self::Release(_) => "last release".into(),
            Self::Plain(_) => PLAIN.into(),
            Self::Production(..) => format!("{PLAIN}, production"),
        })
    }

    /// Whether the report has the ratio of this one to `other`.
    pub(super) fn is_compared_with(&self, other: &Self) -> bool {
        matches!(
            (self, other),
            (Self::Plain(_), Self::Redis(_) | Self::RabbitMq(_) | Self::Release(_))
                | (Self::Production(..), Self::Plain(_) | Self::RabbitMqTls(..))
        )
    }

    pub(super) fn servers(&self) -> &[Server] {
        match self {
            Self::Redis(server) => slice::from_ref(server),
            Self::RabbitMq(nodes) | Self::RabbitMqTls(nodes, _) => nodes.servers(),
            Self::Release(brokers) | Self::Plain(brokers) | Self::Production(brokers, _) => brokers,
        }
    }

    pub(super) async fn round(&self, row: Row, plan: Plan) -> Result<Sample> {
        let (load, deletes) = (row.load(), row.deletes());
        match self {
            Self::Redis(server) => redis::round(server, load, deletes, plan).await,
            Self::RabbitMq(nodes) => rabbitmq::contender::round(nodes, None, load, deletes, plan).await,
            Self::RabbitMqTls(nodes, tls) => {
                rabbitmq::contender::round(nodes, Some(tls), load, deletes, plan).await
            }
            Self::Release(brokers) | Self::Plain(brokers) => {
                broker::plain_round(brokers, load, deletes, plan).await
            }
            Self::Production(brokers, tls) => {
                let credentials = Credentials::of_benchmark();
                broker::production_round(brokers, tls, &credentials, load, deletes, plan).await
            }
        }
    }

    /// A round of random arrivals. Contenders with TLS have none: they wait for the same syncs as without it.
    pub(super) async fn deliveries(&self, plan: OpenPlan) -> Result<Option<Deliveries>> {
        match self {
            Self::Redis(server) => redis::deliveries(server, plan).await.map(Some),
            Self::RabbitMq(nodes) => rabbitmq::contender::deliveries(nodes, plan).await.map(Some),
            Self::Release(brokers) | Self::Plain(brokers) => {
                broker::deliveries(brokers, plan).await.map(Some)
            }
            Self::RabbitMqTls(..) | Self::Production(..) => Ok(None),
        }
    }

    /// Ends the servers. An instrumented broker writes its profile only at an orderly stop.
    pub(super) async fn stop(self) -> Result<()> {
        if let Self::Plain(brokers) | Self::Production(brokers, _) = self {
            for broker in brokers {
                broker.stop().await?;
            }
        }
        Ok(())
    }
}
