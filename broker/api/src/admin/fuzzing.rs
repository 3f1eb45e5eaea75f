//! What the admin API reads: paths, parameters and declarations.

use cmq_admin::names::Naming;
use cmq_base::fuzzing::{Target, texts, texts_as_seeds};
use cmq_topics::{check_declared_subscription, check_declared_topic};
use hyper::Method;

use super::declare::Declaration;
use super::frame::{self, Query};
use super::{ROUTES, declare_topics, messages, queues};

pub(crate) const ADMIN_CALL: Target =
    Target { name: "admin_call", run: admin_call, seeds: || texts_as_seeds(&CALLS) };
pub(crate) const DECLARATION: Target =
    Target { name: "declaration", run: declaration, seeds: || texts_as_seeds(&DECLARATIONS) };

/// Path and query.
const CALLS: [&str; 4] = [
    "/api/v1/queues\nsearch=order&limit=1&cursor=b3JkZXJz",
    "/api/v1/queues/a%20b/messages\nstate=in_flight&limit=7&min_receives=3&body=prefix&prefix=8&contains=a%20b+c",
    "/api/v1/queues/orders/messages/18014398509502464/return\n",
    "/api/v1/queues/orders/messages\nsent_after=1795646997066&sent_before=1795646999066&id=7&group=g&body=full",
];

const DECLARATIONS: [&str; 4] = [
    r#"{"topics":[{"object":{"namespace":"a","name":"t"},"topicName":"t"}],"subscriptions":[{"object":{"namespace":"a","name":"s"},"topic":{"namespace":"a","name":"t"},"target":{"queue":"q"},"filter":{"tags":["x"]},"retry":{"phases":{"retries":5}}}]}"#,
    r#"{"queues":[{"namespace":"shop","name":"orders","spec":{"broker":{},"deadLetter":{"queueRef":{"name":"dead"},"maxReceiveCount":5}}},{"namespace":"shop","name":"dead","adopt":true,"spec":{"broker":{}}}]}"#,
    r#"{"withdraw":[{"namespace":"shop","name":"orders","deletionPolicy":"Delete","revision":7},{"namespace":"shop","name":"dead"}]}"#,
    r#"{"queues":[{"namespace":"shop","name":"f","spec":{"brokerRef":{"name":"b"},"queueName":"f.fifo","fifo":{"deduplicationScope":"MessageGroup"},"delaySeconds":-1}}],"withdraw":[]}"#,
];

fn admin_call(input: &[u8]) {
    let [path, query] = texts(input).map(String::from_utf8_lossy);
    for method in [Method::GET, Method::POST, Method::DELETE] {
        // Whatever is refused says something.
        let refusal = frame::find(&ROUTES, &method, &path).err();
        assert!(refusal.is_none_or(|error| !error.message.is_empty()));
    }
    if let Ok((read, _)) =
        Query::parse(&query, messages::LIST).and_then(|it| messages::read_query(&it, false))
    {
        assert!(read.query.limit > 0 && !read.filters_by_content());
    }
    if let Ok(read) = Query::parse(&query, queues::LIST) {
        assert!(read.limit() > 0 && (read.after().is_ok() || read.get("cursor").is_some()));
    }
}

fn declaration(input: &[u8]) {
    if let Ok(declaration) = Declaration::read(input, [], Naming::PerNamespace) {
        declaration.check();
    }
    let Ok(request) = declare_topics::read_declaration(input) else { return };
    for (topic, subscription) in request.topics.iter().zip(&request.subscriptions) {
        let checked = check_declared_topic(topic).and(check_declared_subscription(subscription, topic));
        // A colon separates the parts in the name of an entry.
        assert!(checked.is_err() || !topic.topic_name.contains(':'));
    }
}
