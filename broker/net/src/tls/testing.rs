//! Authorities and certificates for tests, and clients that use them.

#![allow(clippy::unwrap_used, reason = "in a test a failure may panic")]

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::{Files, OPERATOR_NAME, State, Tls};

/// The name in the certificates of brokers.
pub const BROKER_NAME: &str = "orders-cmq-0.orders-cmq-pods.shop.svc";

pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    pub pem: String,
}

pub struct Leaf {
    pub pem: String,
    pub key: String,
}

impl Authority {
    pub fn new(name: &str) -> Self {
        Self::until(name, 4_096)
    }

    /// An authority that ends with the begin of a year.
    pub fn until(name: &str, year: i32) -> Self {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        params.distinguished_name.push(DnType::CommonName, name);
        let key = KeyPair::generate().unwrap();
        let pem = params.self_signed(&key).unwrap().pem();
        Self { issuer: Issuer::new(params, key), pem }
    }

    pub fn leaf(&self, name: &str, usage: ExtendedKeyUsagePurpose) -> Leaf {
        self.leaf_until(name, usage, 2_100)
    }

    /// A certificate that ends with the begin of a year.
    pub fn leaf_until(&self, name: &str, usage: ExtendedKeyUsagePurpose, year: i32) -> Leaf {
        self.leaf_for(&[name], usage, year)
    }

    pub fn leaf_for(&self, names: &[&str], usage: ExtendedKeyUsagePurpose, year: i32) -> Leaf {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let mut params = CertificateParams::new(names).unwrap();
        params.extended_key_usages = vec![usage];
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        self.sign(&params)
    }

    pub fn sign(&self, params: &CertificateParams) -> Leaf {
        let key = KeyPair::generate().unwrap();
        Leaf { pem: params.signed_by(&key, &self.issuer).unwrap().pem(), key: key.serialize_pem() }
    }

    pub fn broker(&self) -> Leaf {
        self.leaf(BROKER_NAME, ExtendedKeyUsagePurpose::ServerAuth)
    }

    pub fn operator(&self) -> Leaf {
        self.leaf(OPERATOR_NAME, ExtendedKeyUsagePurpose::ClientAuth)
    }
}

/// Writes the files of a TLS directory.
pub fn write(dir: &Path, leaf: &Leaf, authorities: &[&Authority]) {
    std::fs::create_dir_all(dir).unwrap();
    let bundle: String = authorities.iter().map(|authority| authority.pem.as_str()).collect();
    for (name, text) in [("tls.crt", &leaf.pem), ("tls.key", &leaf.key), ("ca.crt", &bundle)] {
        std::fs::write(dir.join(name), text).unwrap();
    }
}

/// Uses the files as they are now.
pub fn reload(tls: &Tls) {
    let files = Files::read(&tls.shared.dir, tls.shared.peers).unwrap();
    tls.replace(State::new(&files, tls.shared.peers).unwrap());
}

/// A client that trusts these authorities and may have a certificate.
pub fn client(authorities: &[&Authority], own: Option<&Leaf>, alpn: &[&str]) -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    for authority in authorities {
        roots.add(CertificateDer::from_pem_slice(authority.pem.as_bytes()).unwrap()).unwrap();
    }
    let builder = cmq_base::tls::client_config().with_root_certificates(roots);
    let mut config = match own {
        None => builder.with_no_client_auth(),
        Some(leaf) => {
            let chain = vec![CertificateDer::from_pem_slice(leaf.pem.as_bytes()).unwrap()];
            let key = PrivateKeyDer::from_pem_slice(leaf.key.as_bytes()).unwrap();
            builder.with_client_auth_cert(chain, key).unwrap()
        }
    };
    config.alpn_protocols = alpn.iter().map(|name| name.as_bytes().to_vec()).collect();
    Arc::new(config)
}

pub async fn connect(
    address: SocketAddr,
    client: &Arc<ClientConfig>,
) -> std::io::Result<TlsStream<TcpStream>> {
    let stream = TcpStream::connect(address).await?;
    TlsConnector::from(client.clone()).connect(ServerName::try_from(BROKER_NAME).unwrap(), stream).await
}

/// One request on a connection of its own; the answer as text.
pub async fn ask(
    address: SocketAddr,
    client: &Arc<ClientConfig>,
    method: &str,
    target: &str,
    body: &str,
) -> std::io::Result<String> {
    let mut stream = connect(address, client).await?;
    let head = format!("{method} {target} HTTP/1.1\r\nhost: {BROKER_NAME}\r\nx-requested-by: test\r\n");
    let request = format!("{head}connection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    stream.write_all(request.as_bytes()).await?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    Ok(answer)
}
