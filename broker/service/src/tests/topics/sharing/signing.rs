//! A team can edit its dead letters, so a redrive must not sign them in the name of another team's topic.

use cmq_admin::topics::Format;
use cmq_topics::copy::MessageCopy;
use cmq_topics::envelope::key::SigningKey;
use cmq_topics::envelope::testing::generate;
use cmq_topics::{MessageKind, PushMessage, TopicError, TopicSettings};

use super::*;

#[tokio::test]
async fn a_redrive_signs_a_new_envelope_only_for_the_team_of_the_topic() {
    let (service, (_node, dir)) = start_shared().await;
    let key = SigningKey::read(&generate(dir.path(), "sns", "rsa:2048")).unwrap();
    drop(service.topics().signer().watch(key, watch::channel(false).1));
    declare_topic(&service, Realm::Cluster, json!({"subscribers": ["bank"]})).await;
    set_queues(&service, &[("shop", "own"), ("bank", "other")]).await;
    let sign = service.topics().update_topic("t", |_: &mut TopicSettings, labels: &mut Labels| {
        *labels = labels.with(&[("attribute:SignatureVersion".into(), Some("2".into()))]);
        Ok::<_, TopicError>(())
    });
    sign.await.unwrap();
    let id = publish(&service, "t", message("m")).await.unwrap().id;
    for (queue, is_signed) in [("own", true), ("other", false)] {
        subscribe(&service, "t", queue, |it| it.format = Format::Sns).await;
        let edited = PushMessage { id, kind: MessageKind::Raw, body: "edited".into(), tags: Vec::new() };
        let copy = service.cores.topics.in_current_format(
            &*subscription(&service, "t", queue).await,
            MessageCopy::new(edited),
            0,
        );
        let envelope: Value = serde_json::from_slice(&copy.message.body).unwrap();
        assert_eq!(
            (&envelope["Message"], envelope.get("Signature").is_some()),
            (&json!("edited"), is_signed)
        );
    }
}
