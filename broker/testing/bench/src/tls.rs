//! A certificate for the servers under test, and clients that trust it.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cmq_harness::error::{Error, Result};
use cmq_harness::http::Connection;
use rustls::RootCertStore;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// The name in the certificate.
pub const HOST: &str = "localhost";

/// A self-signed certificate, as `tls.crt` and `tls.key` in a directory.
#[derive(Clone)]
pub struct Certificate {
    dir: PathBuf,
    connector: TlsConnector,
}

impl Certificate {
    /// Makes a new one in `dir`.
    ///
    /// # Errors
    /// The files cannot be written.
    pub fn create(dir: PathBuf) -> Result<Self> {
        let made = rcgen::generate_simple_self_signed([HOST.to_owned()]).expect("the host name is valid");
        fs::create_dir_all(&dir)
            .and_then(|()| fs::write(dir.join("tls.crt"), made.cert.pem()))
            .and_then(|()| fs::write(dir.join("tls.key"), made.signing_key.serialize_pem()))
            .map_err(Error::io("cannot write a certificate"))?;
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).expect("rcgen makes well-formed certificates");
        let config = cmq_base::tls::client_config().with_root_certificates(roots).with_no_client_auth();
        Ok(Self { dir, connector: Arc::new(config).into() })
    }

    /// Where the two files are.
    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// A connector that trusts only this certificate.
    #[must_use]
    pub fn connector(&self) -> TlsConnector {
        self.connector.clone()
    }

    /// Opens an HTTPS connection.
    ///
    /// # Errors
    /// The server refuses the connection or the handshake.
    pub async fn connect(&self, address: SocketAddr) -> Result<Connection<TlsStream<TcpStream>>> {
        let handshake = async {
            let stream = TcpStream::connect(address).await?;
            stream.set_nodelay(true)?;
            self.connector.connect(HOST.try_into().expect("the host name is valid"), stream).await
        };
        handshake
            .await
            .map(Connection::over)
            .map_err(Error::io(format!("cannot connect to {address} by TLS")))
    }
}
