//! ID tokens and key sets. No mutation passes a signature, so each input also goes to the parser behind that check.

use cmq_admin::people::{People, Role, RoleBinding};
use cmq_base::fuzzing::{Target, texts_as_seeds};

use super::{discovery, id_token};
use crate::jwt;

pub(crate) const ID_TOKEN: Target = Target { name: "id_token", run, seeds: || texts_as_seeds(&SEEDS) };

const KEYS: &str = r#"{"keys":[{"kid":"k","kty":"EC","crv":"P-256","x":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA","y":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"}]}"#;
const SEEDS: [&str; 3] = [
    "eyJhbGciOiJFUzI1NiIsImtpZCI6ImsifQ.e30.AAAA",
    r#"{"iss":"i","aud":["c"],"iat":99,"exp":999,"email":"a@example.com","email_verified":true,"groups":["g","h"]}"#,
    KEYS,
];

fn run(input: &[u8]) {
    let keys = discovery::parse_keys(KEYS.as_bytes()).expect("the key set is valid");
    assert!(jwt::verify(&String::from_utf8_lossy(input), &keys).is_err());
    _ = discovery::parse_keys(input);
    let people = People::new(
        "i".into(),
        "c".into(),
        vec![RoleBinding { group: "g".into(), role: Role::Read, namespace: None }],
    );
    if let Ok(person) = id_token::check(input, &people, 100) {
        assert!(!person.name.contains(char::is_control));
        assert!(person.scopes.iter().flatten().all(|scope| scope.role == Role::Read));
    }
}
