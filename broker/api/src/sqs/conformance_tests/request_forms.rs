//! The ways in which real clients address the broker and spell their requests.

use super::*;

const FORM: &str = "content-type: application/x-www-form-urlencoded\r\n";
const JSON: &str = "content-type: application/x-amz-json-1.0\r\n";
const SEND: &str = "x-amz-target: AmazonSQS.SendMessage\r\n";

/// Makes a request, and checks the status and a part of the response.
async fn check(broker: &Broker, line: &str, headers: &[&str], body: &str, status: u16, part: &str) {
    let (headers, length) = (headers.concat(), body.len());
    let head = format!("{line} HTTP/1.1\r\nhost: mq.test\r\nconnection: close\r\n{headers}");
    let response = broker.raw(format!("{head}content-length: {length}\r\n\r\n{body}").as_bytes()).await;
    let is_expected = response.starts_with(&format!("HTTP/1.1 {status} ")) && response.contains(part);
    assert!(is_expected, "{head}{body}\n{response}");
}

async fn with_queue() -> Broker {
    let broker = Broker::open().await;
    Queue::create(&broker, "q", json!({})).await;
    broker
}

#[tokio::test]
async fn the_path_names_the_queue() {
    let broker = with_queue().await;
    let send = "Action=SendMessage&MessageBody=m";
    for path in ["/q", "/q/", "/queue/q", "/queue/eu-west-1/123456789012/q", "/1/q", "/mq/000000000000/q"] {
        let post = format!("POST {path}");
        check(&broker, &format!("GET {path}?{send}"), &[], "", 200, "<MessageId>").await;
        check(&broker, &post, &[FORM], send, 200, "<MessageId>").await;
        check(&broker, &post, &[JSON, SEND], r#"{"MessageBody":"m"}"#, 200, "\"MessageId\"").await;
    }
    check(&broker, "POST /mq", &[FORM], &format!("{send}&QueueUrl=q"), 200, "<MessageId>").await;
    check(&broker, "GET /metrics", &[], "", 404, "admin port").await;
}

#[tokio::test]
async fn the_body_decides_between_the_forms() {
    let broker = with_queue().await;
    let (form, object) =
        ("Action=SendMessage&QueueUrl=q&MessageBody=m", r#"{"QueueUrl":"q","MessageBody":"m"}"#);
    let versioned = "x-amz-target: AmazonSQSv20121105.SendMessage\r\n";
    check(&broker, "POST /", &[FORM, versioned], form, 200, "<MessageId>").await;
    check(&broker, "POST /", &[FORM, versioned], "QueueUrl=q&MessageBody=m", 200, "<MessageId>").await;
    check(&broker, "POST /", &[JSON, SEND], form, 200, "<MessageId>").await;
    check(&broker, &format!("GET /?{form}"), &[SEND], "", 200, "<MessageId>").await;
    check(&broker, "POST /", &[FORM, SEND], object, 200, "\"MessageId\"").await;
    for line in ["POST /?Action=SendMessage", "POST /?x-amz-target=AmazonSQS.SendMessage"] {
        check(&broker, line, &[JSON], object, 200, "\"MessageId\"").await;
    }
}

#[tokio::test]
async fn a_query_request_may_ask_for_json() {
    let broker = with_queue().await;
    for (action, status, part) in [
        ("ReceiveMessage", 200, r#""ReceiveMessageResult":{"messages":null}"#),
        ("SendMessage&MessageBody=m", 200, r#"{"SendMessageResponse":{"#),
        ("ReceiveMessage", 200, r#""Body":"m""#),
        ("GetQueueAttributes&AttributeName=DelaySeconds", 200, r#"[{"Name":"DelaySeconds","Value":"0"}]"#),
        ("Fly", 400, r#""Code":"InvalidAction""#),
    ] {
        check(
            &broker,
            &format!("GET /q?Action={action}"),
            &["accept: application/json\r\n"],
            "",
            status,
            part,
        )
        .await;
    }
    check(&broker, "GET /?Action=ListQueues", &["accept: application/json, */*\r\n"], "", 200, "<QueueUrl>")
        .await;
}

#[tokio::test]
async fn xml_is_spelled_as_by_the_hosted_service() {
    let broker = with_queue().await;
    for (action, part) in [
        ("ReceiveMessage", "<ReceiveMessageResult/>"),
        ("SendMessage&MessageBody=a%0d%0ab", "<MessageId>"),
        ("ReceiveMessage", "<Body>a&#xD;\nb</Body>"),
        ("TagQueue&Tag.Key=k&Tag.Value=", "<TagQueueResponse"),
        ("ListQueueTags", "<Tag><Key>k</Key><Value/></Tag>"),
    ] {
        check(&broker, &format!("GET /q?Action={action}"), &[], "", 200, part).await;
    }
}

#[tokio::test]
async fn urls_have_the_prefix_of_a_proxy() {
    let broker = with_queue().await;
    for (line, prefix, shown) in
        [("POST /mq/", "/mq", "/mq"), ("POST /", "/a/b/", "/a/b"), ("POST /", "@else", "")]
    {
        let (header, url) =
            (format!("x-forwarded-prefix: {prefix}\r\n"), format!(">http://mq.test{shown}/000000000000/q<"));
        check(&broker, line, &[FORM, &header], "Action=ListQueues", 200, &url).await;
    }
}

#[tokio::test]
async fn the_caller_identity_needs_a_signature_and_health_does_not() {
    let (open, identity) = (Broker::open().await, "Action=GetCallerIdentity&Version=2011-06-15");
    check(&open, "POST /", &[FORM], identity, 200, "<Arn>arn:aws:iam::000000000000:root</Arn>").await;
    check(&open, "GET /health?Action=PurgeQueue", &[], "", 400, "NonExistentQueue").await;
    let signed = Broker::start(Setup { keys: Some(ONE_KEY), ..Setup::default() }).await;
    check(&signed, "POST /", &[FORM], identity, 403, "MissingAuthenticationToken").await;
    check(&signed, "GET /health", &[], "", 200, "\r\n\r\nOK").await;
}

fn signed_for(service: &str) -> String {
    let credential = format!("Credential=AKIDtest/20300101/us-east-1/{service}/aws4_request");
    format!(
        "authorization: AWS4-HMAC-SHA256 {credential}, SignedHeaders=host, Signature={}\r\n",
        "0".repeat(64)
    )
}

#[tokio::test]
async fn a_call_for_another_service_is_told_so_in_its_own_form() {
    let said = "This broker serves SQS and SNS, and not the service";
    let s3 = format!("\r\n\r\n<Error><Code>InvalidAction</Code><Message>{said} s3.");
    for keys in [None, Some(ONE_KEY)] {
        let broker = Broker::start(Setup { keys, ..Setup::default() }).await;
        for (line, body) in
            [("GET /", ""), ("PUT /files/report", "text"), ("POST /files?delete", "<Delete/>")]
        {
            check(&broker, line, &[&signed_for("s3")], body, 400, &s3).await;
        }
        let presigned = "GET /files/report?X-Amz-Credential=k%2F20300101%2Fr%2Fs3%2Faws4_request";
        check(&broker, presigned, &[], "", 400, &s3).await;
        let (target, json) =
            ("x-amz-target: DynamoDB_20120810.ListTables\r\n", format!("\"message\":\"{said}"));
        check(
            &broker,
            "POST /",
            &[JSON, target, &signed_for("dynamodb")],
            "{}",
            400,
            &format!("{json} dynamodb."),
        )
        .await;
        check(
            &broker,
            "GET /2015-03-31/functions/",
            &[&signed_for("lambda")],
            "",
            400,
            &format!("{json} lambda."),
        )
        .await;
        let xml = format!("<Message>{said} iam.");
        check(&broker, "POST /", &[FORM, &signed_for("iam")], "Action=ListRoles", 400, &xml).await;
        check(
            &broker,
            "POST /",
            &[FORM, &signed_for("sts")],
            "Action=AssumeRole",
            400,
            "Of STS, this broker",
        )
        .await;
    }
    let sqs_call = "Action=SendMessage&MessageBody=m&QueueUrl=q";
    check(&with_queue().await, "POST /", &[FORM, &signed_for("execute-api")], sqs_call, 200, "<MessageId>")
        .await;
}

#[tokio::test]
async fn the_paths_of_localstack_report_health_and_change_nothing() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "q", json!({})).await;
    queue.send("m").await;
    let (receive, said) =
        ("x-amz-target: AmazonSQS.ReceiveMessage\r\n", "This path of LocalStack is not served");
    check(&broker, "POST /_aws/sqs/messages", &[JSON, receive], r#"{"QueueUrl":"q"}"#, 400, said).await;
    check(&broker, "POST /_aws/sqs/messages", &[FORM], "Action=ReceiveMessage&QueueUrl=q", 400, said).await;
    check(
        &broker,
        "GET /_aws/sqs/messages/us-east-1/000000000000/q?Action=ReceiveMessage",
        &[],
        "",
        400,
        said,
    )
    .await;
    check(&broker, "GET /_aws/sqs/messages?QueueUrl=q", &[], "", 400, said).await;
    check(&broker, "POST /_localstack/state/reset", &[], "", 400, said).await;
    assert_eq!(queue.next().await["Attributes"]["ApproximateReceiveCount"], "1");
    check(&broker, "GET /_localstack/health", &[], "", 200, r#""sns": "available", "sqs": "available""#)
        .await;
}

#[tokio::test]
async fn the_properties_of_cloudformation_pass_for_attributes() {
    let broker = Broker::open().await;
    let properties = json!({"QueueName": "q", "Tags": "[object Object]", "VisibilityTimeout": "5"});
    for _ in 0..2 {
        let queue = Queue::create(&broker, "q", properties.clone()).await;
        assert_eq!(queue.attribute("VisibilityTimeout").await, "5");
    }
    let refused = broker.sqs("CreateQueue", json!({"QueueName": "other", "Attributes": properties})).await;
    assert_eq!(refused.unwrap_err(), "InvalidAttributeName: Unknown Attribute QueueName.");
}
