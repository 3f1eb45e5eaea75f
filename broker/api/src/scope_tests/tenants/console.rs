//! The self-service port of a site.

use cmq_access::settings::read_identity;
use cmq_access::testing::TestIssuer;
use cmq_access::{Access, Keys, LENIENT};
use cmq_base::wall_clock;

use super::*;
use crate::admin::{ConsoleKey, ConsoleOptions, ConsolePort};

pub(super) struct SelfService {
    address: SocketAddr,
    issuer: TestIssuer,
}

impl SelfService {
    pub(super) async fn start(site: &Site) -> Self {
        let (dir, issuer, key) = (site.dir.path(), TestIssuer::es256("k"), "0123456789abcdef".repeat(2));
        let trusted = json!({"issuer": "cluster", "audience": "broker", "keys": [issuer.jwk()]}).to_string();
        for (name, text) in [
            ("tokens.yaml", "selfService: true"),
            ("issuer.yaml", &trusted),
            ("signing.key", &key),
            ("key", &key),
        ] {
            std::fs::write(dir.join(name), text).unwrap();
        }
        let access = Access::signed(Keys::default(), LENIENT);
        access.set_exchange(read_identity(dir).unwrap().0);
        let port = ConsolePort::Admin(Some(ConsoleKey::new(dir.join("key"))));
        let options = ConsoleOptions { port, access, is_read_only: false, ..ConsoleOptions::default() };
        let console = Console::with_options(Settings::default(), options);
        Self { address: serve_admin(&site.teams.broker, console).await, issuer }
    }

    /// Calls the admin API with the token of a team.
    pub(super) async fn call(&self, team: &str, line: &str, body: &str) -> Result<Value, String> {
        let (now_s, sub) = (wall_clock::now().as_secs(), format!("system:serviceaccount:{team}:cmq-console"));
        let claims =
            json!({"iss": "cluster", "aud": "broker", "sub": sub, "iat": now_s, "exp": now_s + 3_600});
        let headers = format!("{BY}authorization: Bearer {}\r\n", self.issuer.token(&claims.to_string()));
        let (head, response) =
            exchange(self.address, &line.replacen(' ', " /api/v1/", 1), &headers, body).await;
        match &head[9..12] {
            "200" => Ok(serde_json::from_str(&response).unwrap()),
            "400" | "401" => panic!("{line}: {response}"),
            _ => Err(response),
        }
    }
}
