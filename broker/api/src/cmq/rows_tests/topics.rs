//! The error rows of topics and subscriptions.

use cmq_engine::catalogue::Labels;
use cmq_engine::limits::{FAN_OUT_BYTES_MAX, TOPICS_MAX};
use cmq_topics::TopicSettings;
use futures_util::{StreamExt, stream};

use super::{Broker, Caused, done};

const TO_QUEUE: &str = "subscriptionName=s&protocol=queue&endpoint=q";

pub(super) async fn requests(caused: &mut Caused) {
    let broker = Broker::open().await;
    done(&broker, "Action=CreateTopic&topicName=tags").await;
    done(&broker, "Action=CreateTopic&topicName=keys&filterType=2").await;
    done(&broker, &format!("Action=Subscribe&topicName=tags&{TO_QUEUE}&filterTag.1=a")).await;
    let list = |name: &str, count: u32| {
        (0..count).map(|number| format!("&{name}.{number}=a{number}")).collect::<String>()
    };
    let (change, publish) =
        ("SetSubscriptionAttributes&topicName=tags&subscriptionName=s", "PublishMessage&msgBody=m");
    for (form, row) in [
        ("CreateTopic&topicName=2t", (4000, 10590)),
        ("CreateTopic&topicName=tags", (4460, 10550)),
        ("CreateTopic&topicName=t&filterType=3", (4000, 10350)),
        ("DeleteTopic&topicName=tags", (4000, 10540)),
        ("DeleteTopic&topicName=none", (4440, 10600)),
        ("QueryTopicRoute&topicName=tags", (4000, 10110)),
        ("Unsubscribe&topicName=tags&subscriptionName=none", (4000, 10110)),
        ("Subscribe&topicName=tags&subscriptionName=2s", (4000, 10620)),
        ("Subscribe&topicName=tags&subscriptionName=n&protocol=mail&endpoint=q", (4000, 10510)),
        ("Subscribe&topicName=tags&subscriptionName=n&protocol=HTTP&endpoint=q", (4000, 10500)),
        ("Subscribe&topicName=tags&subscriptionName=n&protocol=http&endpoint=a+b", (4510, 10570)),
        (&format!("Subscribe&topicName=tags&{TO_QUEUE}"), (4490, 10470)),
        (&format!("Subscribe&topicName=keys&{TO_QUEUE}"), (4000, 10710)),
        (&format!("Subscribe&topicName=keys&{TO_QUEUE}{}", list("bindingKey", 6)), (4000, 10680)),
        (&format!("{change}&notifyStrategy=NEVER"), (4000, 10520)),
        (&format!("{change}&notifyContentFormat=XML"), (4000, 10530)),
        (&format!("{change}&notifyContentFormat=JSON"), (4000, 10640)),
        (&format!("{change}&bindingKey.1=a"), (4000, 10110)),
        (&format!("{change}{}", list("filterTag", 6)), (4000, 10670)),
        (&format!("{change}{}", list("filterTag", 17)), (4000, 10670)),
        (&format!("{publish}&topicName=tags"), (6030, 10730)),
        (&format!("{publish}&topicName=tags{}", list("msgTag", 6)), (4000, 10720)),
        (&format!("{publish}&topicName=keys"), (4000, 10700)),
        (&format!("{publish}&topicName=keys&routingKey=a"), (6030, 10650)),
        (&format!("{publish}&topicName=keys&routingKey={}", "a.".repeat(16)), (4000, 10691)),
    ] {
        caused.by(&broker, &format!("Action={form}"), row).await;
    }
}

pub(super) async fn limits(caused: &mut Caused) {
    let broker = &Broker::open().await;
    done(broker, "Action=CreateTopic&topicName=t&maxMsgSize=1048576").await;
    let form =
        |number| format!("Action=Subscribe&topicName=t&protocol=queue&endpoint=q&subscriptionName=s{number}");
    let subscribe = |number| async move { done(broker, &form(number)).await };
    stream::iter(1..=FAN_OUT_BYTES_MAX >> 20).for_each_concurrent(16, subscribe).await;
    caused.by(broker, &form(0), (4500, 10480)).await;

    let create = |number| async move {
        broker
            .service
            .topics()
            .create_topic(&format!("t{number}"), TopicSettings::default(), Labels::default())
            .await
            .unwrap();
    };
    stream::iter(1..TOPICS_MAX).for_each_concurrent(100, create).await;
    caused.by(broker, "Action=CreateTopic&topicName=more", (4450, 10610)).await;
}
