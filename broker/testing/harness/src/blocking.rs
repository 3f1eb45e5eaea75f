//! A broker for tests that make one call after the other and have no runtime. What fails panics, with the broker's log.

use std::path::Path;

use serde_json::Value;
use tokio::runtime::{Builder, Runtime};

use crate::cmq;
use crate::http::{self, Connection};
use crate::process::{Program, Server};

/// A running broker. Dropping it kills it.
#[derive(Debug)]
pub struct Broker {
    server: Server,
    runtime: Runtime,
}

impl Broker {
    /// Starts a broker over `data_dir`; its log is written beside that.
    #[must_use]
    pub fn start(program: &Program, data_dir: &Path) -> Broker {
        let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime can be made");
        let started = runtime.block_on(program.start(data_dir, &data_dir.with_extension("log")));
        Broker { server: started.unwrap_or_else(|error| panic!("{error}")), runtime }
    }

    /// Where clients connect.
    #[must_use]
    pub fn address(&self) -> std::net::SocketAddr {
        self.server.client
    }

    /// The address of the admin port.
    #[must_use]
    pub fn admin_address(&self) -> std::net::SocketAddr {
        self.server.admin.expect("a broker has an admin port")
    }

    /// Makes a CMQ call from its form.
    #[must_use]
    pub fn call(&self, form: &str) -> Value {
        let (_, answer) =
            self.exchange(&self.server.client, &http::post(cmq::PATH, cmq::FORM, form.as_bytes()));
        serde_json::from_str(&answer).unwrap_or_else(|error| panic!("{form}: {error} in {answer}"))
    }

    /// Makes an SQS or SNS call in the Query protocol: its status and XML.
    #[must_use]
    pub fn query(&self, form: &str) -> (u16, String) {
        self.exchange(&self.server.client, &http::post("/", cmq::FORM, form.as_bytes()))
    }

    /// Gets a page of the admin port: its status and text.
    #[must_use]
    pub fn admin(&self, path: &str) -> (u16, String) {
        self.exchange(&self.admin_address(), &http::get(path))
    }

    /// Makes a call of the admin API that changes something and has no body: its status and text.
    #[must_use]
    pub fn order(&self, path: &str) -> (u16, String) {
        self.post(path, "")
    }

    /// The same with a body.
    #[must_use]
    pub fn post(&self, path: &str, body: &str) -> (u16, String) {
        let head = format!("Host: localhost\r\nX-Requested-By: test\r\nContent-Length: {}", body.len());
        self.exchange(
            &self.admin_address(),
            format!("POST {path} HTTP/1.1\r\n{head}\r\n\r\n{body}").as_bytes(),
        )
    }

    /// The status with which it ended, if it did.
    pub fn ended(&mut self) -> Option<std::process::ExitStatus> {
        self.server.ended()
    }

    fn exchange(&self, address: &std::net::SocketAddr, request: &[u8]) -> (u16, String) {
        let exchange = async {
            let mut connection = Connection::open(*address).await?;
            let answer = connection.exchange(request).await?;
            Ok((answer.status, String::from_utf8_lossy(answer.body).into_owned()))
        };
        self.runtime.block_on(exchange).unwrap_or_else(|error: crate::error::Error| {
            panic!("{}", self.server.failure(&error.to_string()));
        })
    }
}
