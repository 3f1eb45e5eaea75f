//! Documents and signatures. `openssl` makes the RSA keys, which `ring` cannot, and verifies independently.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tokio::sync::watch;

use super::*;
use crate::envelope::key::{KeyFiles, SigningKey};
use crate::envelope::testing::{generate, openssl};

const BASE: &str = "http://mq.example";
const NOTIFICATION: Notification<'static> = Notification {
    message_id: "id",
    sequence_number: None,
    topic_arn: "arn",
    subject: None,
    message: "\"é\"\n",
    timestamp_ms: 1_772_357_400_050,
    attributes: &[],
    is_replayed: false,
};
const CONFIRMATION: Confirmation<'static> = Confirmation {
    kind: ConfirmationKind::Subscribe,
    message_id: "id",
    token: "token",
    topic_arn: "arn",
    subscription_arn: "arn:1",
    timestamp_ms: 0,
};

fn parse(document: &[u8]) -> Value {
    serde_json::from_slice(document).unwrap()
}

/// Verifies as a subscriber does: from the document, and the certificate that it links to.
fn verify(dir: &Path, signer: &Signer, document: &Value) {
    let member = |name: &str| document[name].as_str();
    let names = ["Message", "MessageId", "Subject", "SubscribeURL", "Timestamp", "Token", "TopicArn", "Type"];
    let text: String = names.iter().filter_map(|name| Some(format!("{name}\n{}\n", member(name)?))).collect();
    let path = member("SigningCertURL").unwrap().strip_prefix(BASE).unwrap();
    fs::write(dir.join("text"), text).unwrap();
    fs::write(dir.join("signature"), STANDARD.decode(member("Signature").unwrap()).unwrap()).unwrap();
    fs::write(dir.join("served"), signer.certificate(path).unwrap()).unwrap();
    openssl(dir, "x509 -in served -pubkey -noout -out public");
    openssl(dir, "dgst -sha256 -verify public -signature signature text");
}

#[test]
fn an_envelope_has_only_the_members_that_are_set() {
    let mut expected = json!({
        "Type": "Notification", "MessageId": "id", "TopicArn": "arn", "Message": "\"é\"\n",
        "Timestamp": "2026-03-01T09:30:00.050Z",
        "UnsubscribeURL": "http://mq.example/?Action=Unsubscribe&SubscriptionArn=arn:1",
    });
    let unsigned = NOTIFICATION.sign(&Signer::default());
    assert_eq!(parse(&NOTIFICATION.render(BASE, "arn:1", unsigned.as_ref())), expected);

    let value = AttributeValue::Binary([0, 1, 255].into());
    let attributes = &[Attribute { name: "k".into(), data_type: "Binary".into(), value }];
    let full = Notification { sequence_number: Some("7"), subject: Some("s"), attributes, ..NOTIFICATION };
    expected["SequenceNumber"] = json!("7");
    expected["Subject"] = json!("s");
    expected["MessageAttributes"] = json!({"k": {"Type": "Binary", "Value": "AAH/"}});
    assert_eq!(parse(&full.render(BASE, "arn:1", None)), expected);

    expected["Replayed"] = json!(true);
    assert_eq!(parse(&Notification { is_replayed: true, ..full }.render(BASE, "arn:1", None)), expected);
}

#[test]
fn documents_have_the_layout_of_the_hosted_service() {
    let attribute = |name: &str| Attribute {
        name: name.into(),
        data_type: "String".into(),
        value: AttributeValue::Text("v".into()),
    };
    let notification = Notification { attributes: &[attribute("a"), attribute("b")], ..NOTIFICATION };
    let expected = r#"{
  "Type" : "Notification",
  "MessageId" : "id",
  "TopicArn" : "arn",
  "Message" : "\"é\"\n",
  "Timestamp" : "2026-03-01T09:30:00.050Z",
  "UnsubscribeURL" : "http://mq.example/?Action=Unsubscribe&SubscriptionArn=arn:1",
  "MessageAttributes" : {
    "a" : {"Type":"String","Value":"v"},
    "b" : {"Type":"String","Value":"v"}
  }
}"#;
    assert_eq!(String::from_utf8(notification.render(BASE, "arn:1", None)).unwrap(), expected);

    let confirmation = String::from_utf8(CONFIRMATION.render(BASE, &Signer::default())).unwrap();
    assert!(confirmation.starts_with("{\n  \"Type\" : \"SubscriptionConfirmation\",\n"), "{confirmation}");
    let names = Vec::from_iter(confirmation.lines().filter_map(|line| line.split('"').nth(1)));
    assert_eq!(names, ["Type", "MessageId", "Token", "TopicArn", "Message", "SubscribeURL", "Timestamp"]);
}

#[tokio::test(start_paused = true)]
async fn signatures_verify_across_a_rotation() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, signer, (_running, stop)) = (dir.path(), Signer::default(), watch::channel(false));
    tokio::spawn(signer.watch(SigningKey::read(&generate(dir, "a", "rsa:2048")).unwrap(), stop));
    let render =
        |message: Notification<'_>| parse(&message.render(BASE, "arn:1", message.sign(&signer).as_ref()));
    let before = render(NOTIFICATION);

    generate(dir, "a", "rsa:2048");
    tokio::time::sleep(cmq_base::file_watch::PERIOD * 5).await;
    let after = render(Notification { subject: Some("s"), ..NOTIFICATION });
    assert_ne!(before["SigningCertURL"], after["SigningCertURL"]);

    fs::write(dir.join("a.key"), "broken").unwrap();
    tokio::time::sleep(cmq_base::file_watch::PERIOD * 5).await;
    for document in [before, after, parse(&CONFIRMATION.render(BASE, &signer))] {
        verify(dir, &signer, &document);
    }
}

#[test]
fn key_files_are_checked_and_the_key_is_never_served() {
    let dir = tempfile::tempdir().unwrap();
    let (rsa, other) = (generate(dir.path(), "a", "rsa:2048"), generate(dir.path(), "b", "ed25519"));
    let read = |key: &Path, certificates: &Path| {
        SigningKey::read(&KeyFiles { key: key.into(), certificates: certificates.into() })
    };
    for (key, certificates, reason) in [
        (&other.key, &other.certificates, "b.key: expected an unencrypted RSA"),
        (&rsa.key, &other.certificates, "a.key: does not belong"),
        (&rsa.key, &rsa.key, "a.key: expected X.509"),
    ] {
        let error = read(key, certificates).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
    let [key, certificate] = [&rsa.key, &rsa.certificates].map(|path| fs::read_to_string(path).unwrap());
    fs::write(&rsa.key, key + &certificate).unwrap();
    assert_eq!(read(&rsa.key, &rsa.key).unwrap().certificates()[0].pem, certificate);
}
