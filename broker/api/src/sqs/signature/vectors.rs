//! Requests as a client of AWS signs and sends them, for tests.

use cmq_access::{self as access, Keys};
use hyper::HeaderMap;
use hyper::header::{HeaderName, HeaderValue};

use super::Head;

/// When all of them were signed, in Unix seconds: 2026-12-22 20:00:00 UTC.
pub(super) const SIGNED_AT_S: u64 = 1_797_969_600;

/// The keys that signed them.
pub(super) fn keys() -> Keys {
    access::keys_of([("AKIDexample", "example-secret-key"), ("test/id+1", "se cret/+=")])
}

/// Signed by `SigV4Auth` and `SigV4QueryAuth` of botocore 1.45. Method and target, headers, an empty line, the body.
pub(super) const REQUESTS: [&str; 13] = [
    // JSON, as boto3 sends it.
    "POST /\n\
     host: 127.0.0.1:9324\n\
     x-amz-target: AmazonSQS.SendMessage\n\
     content-type: application/x-amz-json-1.0\n\
     x-amzn-query-mode: true\n\
     user-agent: Boto3/1\n\
     x-amz-date: 20261222T200000Z\n\
     authorization: AWS4-HMAC-SHA256 Credential=AKIDexample/20261222/eu-west-3/sqs/aws4_request, \
     SignedHeaders=content-type;host;x-amz-date;x-amz-target;x-amzn-query-mode, \
     Signature=eee2374bb7e3611020858bede12a7246e670fd3238b01a01f2bb9f79dbabbbbe\n\
     \n\
     {\"QueueUrl\": \"http://127.0.0.1:9324/000000000000/orders\", \"MessageBody\": \"hi\"}",
    // JSON to the queue URL, with a session token.
    "POST /000000000000/orders.fifo\n\
     host: mq.example\n\
     x-amz-target: AmazonSQS.SendMessage\n\
     content-type: application/x-amz-json-1.0\n\
     x-amz-date: 20261222T200000Z\n\
     x-amz-security-token: FwoGZXIvYXdzEA//x+y==\n\
     authorization: AWS4-HMAC-SHA256 Credential=AKIDexample/20261222/eu-west-3/sqs/aws4_request, \
     SignedHeaders=content-type;host;x-amz-date;x-amz-security-token;x-amz-target, \
     Signature=3be137c2bba289e0b0c10e2662be7b49bf16ff720a3ecd5f02cb1cbc81c15dde\n\
     \n\
     {\"MessageBody\":\"你好\"}",
    // Query POST.
    "POST /\n\
     host: [::1]:9324\n\
     content-type: application/x-www-form-urlencoded; charset=utf-8\n\
     x-amz-date: 20261222T200000Z\n\
     authorization: AWS4-HMAC-SHA256 Credential=AKIDexample/20261222/eu-west-3/sqs/aws4_request, \
     SignedHeaders=content-type;host;x-amz-date, \
     Signature=400aea46f22e3003a5d6f0bd713cb3c89c2c97be4fb64189cd13383497eaa9bb\n\
     \n\
     Action=SendMessage&\
     MessageBody=a+b%26c%3D%E4%BD%A0&QueueUrl=http%3A%2F%2Fmq%2F000000000000%2Forders",
    // Query GET, parameters out of order and encoded by the client.
    "GET /?b=2&a-b=~x&a=z&Action=ListQueues&QueueNamePrefix=a+b%2Bc%2Fd%2A%28%C3%A9%29%27\n\
     host: mq.example\n\
     x-amz-date: 20261222T200000Z\n\
     authorization: AWS4-HMAC-SHA256 Credential=AKIDexample/20261222/eu-west-3/sqs/aws4_request, \
     SignedHeaders=host;x-amz-date, \
     Signature=36466967b12c2d082073d8e22ebb98829245519903cfcfd6a808c5152e5328ed\n\
     \n",
    // A name twice and one without a value.
    "GET /?a=2&a=10&a&Action=ListQueues&a-b=1&a%2Fb=1\n\
     host: mq.example\n\
     x-amz-date: 20261222T200000Z\n\
     authorization: AWS4-HMAC-SHA256 Credential=AKIDexample/20261222/eu-west-3/sqs/aws4_request, \
     SignedHeaders=host;x-amz-date, \
     Signature=8401058e30d2783d9a9883b269aa61dc7adfb4c01825a6bc24950d9c2b9b68e6\n\
     \n",
    // Path with dots, empty parts and escapes.
    "POST //x/./y/..//%C3%A9%20~a+b:c@d/\n\
     host: mq.example\n\
     content-type: application/x-www-form-urlencoded; charset=utf-8\n\
     x-amz-date: 20261222T200000Z\n\
     authorization: AWS4-HMAC-SHA256 Credential=AKIDexample/20261222/eu-west-3/sqs/aws4_request, \
     SignedHeaders=content-type;host;x-amz-date, \
     Signature=07ad7dc2d9c3936dbef382df64517b30fd244de5bb9283092c471883c0dc0d6d\n\
     \n\
     Action=ReceiveMessage",
    // Path of dots alone.
    "GET /a/../..?Action=ListQueues\n\
     host: mq.example\n\
     x-amz-date: 20261222T200000Z\n\
     authorization: AWS4-HMAC-SHA256 Credential=AKIDexample/20261222/eu-west-3/sqs/aws4_request, \
     SignedHeaders=host;x-amz-date, \
     Signature=60f0f2508483c4da5fb4a378b5e7ca2500c0d55d828e3eab6516e25275607554\n\
     \n",
    // Blanks in headers, a name twice.
    "GET /?Action=ListQueues\n\
     host: mq.example\n\
     x-two:   a   b  \n\
     x-two: c\t d\n\
     x-empty: \n\
     accept: */*\n\
     x-amz-date: 20261222T200000Z\n\
     authorization: AWS4-HMAC-SHA256 Credential=AKIDexample/20261222/eu-west-3/sqs/aws4_request, \
     SignedHeaders=accept;host;x-amz-date;x-empty;x-two, \
     Signature=2134414c15a01b2840c07e85aababc1f33f329582176d94c45ec6c0535b9553e\n\
     \n",
    // Date header.
    "GET /?Action=ListQueues\n\
     host: mq.example\n\
     date: Tue, 22 Dec 2026 20:00:00 -0000\n\
     authorization: AWS4-HMAC-SHA256 Credential=AKIDexample/20261222/eu-west-3/sqs/aws4_request, \
     SignedHeaders=date;host, \
     Signature=cf3014c35014d22d74f3a59b21864e38cac640aeaf2049278341ead071a41247\n\
     \n",
    // Key with special characters, another region.
    "GET /?Action=ListQueues\n\
     host: mq.example\n\
     x-amz-date: 20261222T200000Z\n\
     authorization: AWS4-HMAC-SHA256 Credential=test/id+1/20261222/local_1/sqs/aws4_request, \
     SignedHeaders=host;x-amz-date, \
     Signature=6038c9bc3878b82906230c646fa437d160ef2e9a1a78dfacd7ebba1b09a4caf5\n\
     \n",
    // Presigned.
    "GET /000000000000/orders?Action=ReceiveMessage&WaitTimeSeconds=1&MessageBody=a%20b%2Bc%C3%A9&\
     X-Amz-Algorithm=AWS4-HMAC-SHA256&\
     X-Amz-Credential=AKIDexample%2F20261222%2Feu-west-3%2Fsqs%2Faws4_request&X-Amz-Date=20261222T200000Z&\
     X-Amz-Expires=900&\
     X-Amz-SignedHeaders=host&\
     X-Amz-Signature=c03877d524833d234bf78314c9bb29c19134a9d8548e6a6386296d123e6deb4d\n\
     host: mq.example:8443\n\
     \n",
    // Presigned, with special characters and a session token.
    "GET /?Action=ListQueues&QueueNamePrefix=&X-Amz-Algorithm=AWS4-HMAC-SHA256&\
     X-Amz-Credential=test%2Fid%2B1%2F20261222%2Feu-west-3%2Fsqs%2Faws4_request&X-Amz-Date=20261222T200000Z&\
     X-Amz-Expires=604800&\
     X-Amz-SignedHeaders=host&X-Amz-Security-Token=a%2Fb%2Bc%3D%3D&\
     X-Amz-Signature=b77e4859325afb3a7d303475eac264b8bc024ff1c57c6a5f4c0bdfd13992e824\n\
     host: mq.example\n\
     \n",
    // With the headers that the SDKs for Go, Java and JavaScript sign.
    "POST /\n\
     host: mq.example:9324\n\
     amz-sdk-invocation-id: 75192eb5-2118-4d4a-9078-44304c17211e\n\
     amz-sdk-request: attempt=1; max=3\n\
     content-length: 78\n\
     content-type: application/x-amz-json-1.0\n\
     x-amz-content-sha256: 0b1bca86d9709e5a9308b6797a11a6d2bdb8f6f7a33feff85b49fb1d54f03ee9\n\
     x-amz-target: AmazonSQS.SendMessage\n\
     x-amz-date: 20261222T200000Z\n\
     authorization: AWS4-HMAC-SHA256 Credential=AKIDexample/20261222/eu-west-3/sqs/aws4_request, \
     SignedHeaders=amz-sdk-invocation-id;amz-sdk-request;content-length;content-type;host;x-amz-content-sha256;x-amz-date;x-amz-target, \
     Signature=883e4dbb726d7a307aef4f82b37f9c79983a2a72c1439ab0bb2a1012b50c8824\n\
     \n\
     {\"QueueUrl\": \"http://127.0.0.1:9324/000000000000/orders\", \"MessageBody\": \"hi\"}",
];

/// A request that was read from a text like those above.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub(super) method: String,
    pub(super) path: String,
    pub(super) query: String,
    pub(super) headers: HeaderMap,
    pub(super) body: Vec<u8>,
}

impl Request {
    /// None where no request could be such.
    pub(super) fn read(text: &[u8]) -> Option<Self> {
        let end = text.windows(2).position(|two| two == b"\n\n")?;
        let mut lines = text[..end].split(|byte| *byte == b'\n');
        let (method, target) = std::str::from_utf8(lines.next()?).ok()?.split_once(' ')?;
        let target = target.starts_with('/').then_some(target)?;
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let mut headers = HeaderMap::new();
        for line in lines {
            let colon = line.iter().position(|byte| *byte == b':')?;
            let value = line[colon..].strip_prefix(b": ")?;
            headers
                .append(HeaderName::from_bytes(&line[..colon]).ok()?, HeaderValue::from_bytes(value).ok()?);
        }
        let [method, path, query] = [method, path, query].map(str::to_owned);
        Some(Self { method, path, query, headers, body: text[end + 2..].to_vec() })
    }

    pub(super) fn head(&self, now_s: u64) -> Head<'_> {
        let Self { method, path, query, headers, .. } = self;
        Head { method, path, query, headers, now_s }
    }
}
