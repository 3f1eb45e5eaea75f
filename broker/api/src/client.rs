//! The port that queue clients call.

mod audit;
mod early;
mod health;
pub(crate) mod inbox;
mod refusal;
pub(crate) mod scaler;
mod unserved;

use std::future::Future;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cmq_access::Access;
use cmq_base::answers::AnswerShare;
use cmq_base::{long_work, wall_clock};
use cmq_cluster::recording::CallerName;
use cmq_metrics::{CallMetrics, Metrics};
use cmq_net::http::callers::{Caller, Resource, Taken};
use cmq_net::http::limits::{ANSWER_ALWAYS_BYTES_MAX, BODY_BYTES_MAX, BODY_WITHIN, Limits};
use cmq_net::http::{self, Handler, Response, body, text};
use cmq_net::tls::Tls;
use cmq_service::Service;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{CONNECTION, CONTENT_TYPE, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode, Version};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::Instant;

use super::cmq::{self, Parameters, v3};
use super::route::{self, Protocol};
use super::sqs;
use super::sqs::assume_role::{self, TokenService};
use super::{pages, sns};
use crate::gate::Gate;
use audit::Audited;
use inbox::Inbox;
use refusal::Refusal;
use scaler::Scaler;
use unserved::OtherService;

pub use early::put_off;

/// What a caller reads who asks for a path that no protocol has.
const NOWHERE: &str = "nothing here: SQS and SNS clients call /, CMQ clients /v2/index.php, and webhooks /inbox/queues/NAME or \
    /inbox/topics/NAME. Probes, metrics and the admin API are on the admin port (--admin-addr)\n";

/// Bytes of a body that a worker parses itself, in a few milliseconds. A message of 1 MiB in JSON is usually below it.
const PARSED_IN_PLACE_BYTES_MAX: usize = 3 << 19;
/// The same in API 3.0, whose parser builds a name for each value.
const API3_PARSED_IN_PLACE_BYTES_MAX: usize = 128 << 10;

/// Serves clients until `stop` turns true or its sender is gone; then takes no more connections and lets calls in flight
/// end. Long polls end when the service ends them. Call it once for one set of metrics.
pub async fn serve(
    listener: TcpListener,
    service: Service,
    access: Access,
    metrics: &Metrics,
    limits: Limits,
    tls: Option<Tls>,
    stop: watch::Receiver<bool>,
) {
    let cmq_actions = cmq::SERVED.map(|(_, name)| name);
    let api3_actions = v3::ACTIONS.iter().map(|action| action.name);
    let sqs_actions = sqs::ACTIONS.iter().copied();
    let sns_actions = sns::ACTIONS.iter().copied();
    let gate = Gate::new(service);
    let port = Port(Arc::new(PortState {
        tokens: TokenService::new(access.clone(), gate.clone()),
        scaler: Scaler::new(access.clone(), gate.clone()),
        inbox: Inbox::new(access.clone(), gate.clone(), tls.is_some(), metrics),
        gate,
        access,
        is_tls: tls.is_some(),
        cmq_calls: CallMetrics::new(metrics.registry(), "cmq", cmq_actions, cmq::outer_codes()),
        api3_calls: CallMetrics::new(metrics.registry(), v3::API, api3_actions, v3::outcome_codes()),
        sqs_calls: CallMetrics::new(metrics.registry(), "sqs", sqs_actions, sqs::outcome_codes()),
        sns_calls: CallMetrics::new(metrics.registry(), "sns", sns_actions, sns::outcome_codes()),
        sts_calls: CallMetrics::new(metrics.registry(), "sts", [assume_role::ACTION], sqs::outcome_codes()),
        ids: RequestIds::new(),
    }));
    http::serve(listener, port, limits, metrics.client_port.clone(), tls, stop).await;
}

#[derive(Clone)]
struct Port(Arc<PortState>);

struct PortState {
    gate: Gate,
    access: Access,
    is_tls: bool,
    cmq_calls: CallMetrics,
    api3_calls: CallMetrics,
    sqs_calls: CallMetrics,
    sns_calls: CallMetrics,
    sts_calls: CallMetrics,
    tokens: TokenService,
    scaler: Scaler,
    inbox: Inbox,
    ids: RequestIds,
}

impl Handler for Port {
    type Form = Protocol;
    type Body = Full<Bytes>;

    fn handle(
        self,
        caller: Caller,
        request: hyper::Request<Incoming>,
    ) -> impl Future<Output = Response> + Send + 'static {
        let started = Instant::now();
        let (mut head, mut body) = request.into_parts();
        // Boxed, because hyper moves the future several times before it polls it.
        Box::pin(async move {
            if let Some(response) = health::check(&head, &self.0.gate) {
                return response;
            }
            if scaler::is_query(&head) {
                return self.finish(Box::pin(self.0.scaler.serve(&head, caller.peer())).await, head.version);
            }
            if let Some(target) = inbox::target(&head) {
                let response = Box::pin(self.0.inbox.serve(target, &head, &mut body, &caller)).await;
                return self.finish(response, head.version);
            }
            sqs::name_host(&mut head);
            let read = self.read(&head, &mut body, started + BODY_WITHIN, &caller).await;
            // One connection of HTTP/2 may leave many answers unread.
            let (version, is_http2) = (head.version, head.version == Version::HTTP_2);
            let counted_from = if is_http2 { ANSWER_ALWAYS_BYTES_MAX + 1 } else { ANSWER_COUNTED_BYTES_MIN };
            let is_sqs_call = matches!(&read, Read::Sqs(request, _) if request.has_action());
            let other_service = if is_sqs_call { None } else { OtherService::of(&head) };
            let who = read.caller(caller.peer(), &head);
            // A long poll keeps nothing of its request.
            drop((head, body));
            let mut share = caller.answer_share();
            let brings_messages = match &read {
                Read::Cmq(request, _) => request.brings_messages(),
                Read::Api3(request, _) => request.brings_messages(),
                Read::Sqs(request, _) => request.brings_messages(),
                Read::Sns(request, _) => request.brings_messages(),
                Read::Answered(_) | Read::Certificate(_) | Read::Nowhere => false,
            };
            let audited = Audited::begin(self.0.access.audit(), &read, caller.peer(), &self.0.gate);
            let gate = &audited.as_deref().map_or(&self.0.gate, Audited::gate).named(who);
            let mut answer = match read {
                // Boxed, so that no call holds and copies what the largest protocol needs.
                Read::Cmq(request, _in_use) => {
                    Answer::Cmq(Box::pin(request.serve(gate, &mut share)).await, StatusCode::OK)
                }
                Read::Sqs(request, _in_use) => Answer::Sqs(Box::pin(request.serve(gate, &mut share)).await),
                Read::Api3(request, _in_use) => Answer::Api3(Box::pin(request.serve(gate, &mut share)).await),
                Read::Sns(request, _in_use) => Answer::Sns(Box::pin(request.serve(gate)).await),
                Read::Answered(answer) => answer,
                Read::Certificate(pem) => return text(StatusCode::OK, pem),
                Read::Nowhere => match &other_service {
                    Some(other) => other.refuse(self.0.ids.next()),
                    None => return text(StatusCode::NOT_FOUND, NOWHERE),
                },
            };
            if let Some(other) = other_service.filter(|_| OtherService::explains(&answer)) {
                answer = other.refuse(self.0.ids.next());
            }
            if let Some(mut audited) = audited {
                audited.finish(&answer);
            }
            let action = answer.action();
            // Who reads that a stored message was not taken sends it again.
            if !answer.hold(share, counted_from, &caller) && !brings_messages {
                let unread = "the broker is busy: answers that their clients have not read yet; retry";
                answer = self.refuse(answer.protocol(), Refusal::Busy(&unread));
            }
            self.record(action, &answer, started.elapsed());
            self.finish(answer.response(), version)
        })
    }

    fn form(&self, request: &hyper::Request<Incoming>) -> Protocol {
        route::by_head(request.headers(), request.uri()).unwrap_or(Protocol::Unclear)
    }

    fn busy(&self, protocol: Protocol) -> Response {
        let answer =
            self.refuse(protocol, Refusal::Busy(&"the broker is busy: too many calls at once; retry"));
        self.record(None, &answer, Duration::ZERO);
        answer.response()
    }

    fn panicked(&self, protocol: Protocol) -> Response {
        self.refuse(protocol, Refusal::Internal).response()
    }
}

/// Answers below this many bytes are not counted on HTTP/1: the bound of connections bounds them.
pub const ANSWER_COUNTED_BYTES_MIN: usize = 16 << 10;

/// A request after its head and its body were read, with the memory that it takes. A receive has none: it may wait long, and
/// keeps little.
enum Read {
    Cmq(cmq::Request, Option<Taken>),
    Api3(v3::Request, Option<Taken>),
    Sqs(sqs::Request, Option<Taken>),
    Sns(sns::Request, Option<Taken>),
    /// It asks for this certificate of the SNS signing key, which is public.
    Certificate(String),
    /// It broke a rule before it could be read, or was a token exchange, which waits for nothing.
    Answered(Answer),
    /// It is of no protocol.
    Nowhere,
}

impl Read {
    fn caller(&self, address: IpAddr, head: &Parts) -> CallerName {
        let key = match self {
            Self::Cmq(request, _) => request.key(),
            Self::Api3(request, _) => request.key(),
            Self::Sqs(request, _) => request.key(),
            Self::Sns(request, _) => request.key(),
            Self::Answered(_) | Self::Certificate(_) | Self::Nowhere => None,
        };
        crate::caller::identify(key, address, &head.headers)
    }
}

/// An answer in the protocol of its caller.
enum Answer {
    /// The protocol itself has only status 200.
    Cmq(cmq::Answer, StatusCode),
    Api3(v3::Answer),
    Sqs(sqs::Answer),
    Sns(sns::Answer),
    /// STS has the wire form of SQS Query.
    Sts(sqs::Answer),
}

impl Answer {
    fn body(&mut self) -> &mut Bytes {
        match self {
            Self::Cmq(answer, _) => &mut answer.body,
            Self::Sqs(answer) | Self::Sts(answer) => &mut answer.body,
            Self::Api3(answer) => &mut answer.body,
            Self::Sns(answer) => &mut answer.body,
        }
    }

    /// Counts one of at least so many bytes against the memory for answers until its client has read it. One with messages has its
    /// memory already. False: it is large, and there is none.
    fn hold(&mut self, share: AnswerShare, counted_from: usize, caller: &Caller) -> bool {
        // It needs no key to get one, so it must not keep a receive waiting. Those of CMQ are short.
        let is_refusal = matches!(self, Self::Sqs(answer) if answer.error.is_some())
            || matches!(self, Self::Sns(answer) if answer.code() != 0);
        let body = self.body();
        if body.len() < counted_from {
            return true;
        }
        let held = if is_refusal {
            caller.take(Resource::StreamBytes, body.len()).map(|memory| memory.hold(body.clone()))
        } else {
            caller.hold_answer(share, body.clone())
        };
        held.map(|held| *body = held).is_ok()
    }

    /// The number of the action in the list of its protocol.
    fn action(&self) -> Option<usize> {
        match self {
            Self::Cmq(answer, _) => answer.action.map(|action| action as usize),
            Self::Api3(answer) => answer.action,
            Self::Sns(answer) => answer.action.map(|action| action as usize),
            Self::Sts(_) => Some(0),
            Self::Sqs(answer) => answer.action.map(|action| action as usize),
        }
    }

    fn protocol(&self) -> Protocol {
        match self {
            Self::Cmq(..) => Protocol::Cmq,
            Self::Sqs(answer) | Self::Sts(answer) => Protocol::Sqs(answer.form()),
            Self::Api3(_) => Protocol::Api3,
            Self::Sns(_) => Protocol::Sns,
        }
    }

    fn response(self) -> Response {
        match self {
            Self::Cmq(answer, status) => json(status, answer.body),
            Self::Api3(answer) => json(StatusCode::OK, answer.body),
            Self::Sqs(answer) | Self::Sts(answer) => answer.response(),
            Self::Sns(answer) => answer.response(),
        }
    }
}

/// The type has no charset: with one, the Python SDK of API 3.0 takes an error for a success.
fn json(status: StatusCode, body: Bytes) -> Response {
    const JSON: HeaderValue = HeaderValue::from_static("application/json");
    let mut response = Response::new(Full::new(body));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, JSON);
    response
}

impl Port {
    fn refuse(&self, protocol: Protocol, refusal: Refusal<'_>) -> Answer {
        refusal.answer(protocol, self.0.ids.next())
    }

    /// Closes a connection of HTTP/1 whose client should call another broker.
    fn finish(&self, mut response: Response, version: Version) -> Response {
        if self.0.gate.sends_clients_away() && version != Version::HTTP_2 {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }

    fn record(&self, action: Option<usize>, answer: &Answer, took: Duration) {
        match answer {
            Answer::Cmq(answer, _) => self.0.cmq_calls.record(action, answer.code, took),
            Answer::Api3(answer) => self.0.api3_calls.record(action, answer.outcome, took),
            Answer::Sqs(answer) => self.0.sqs_calls.record(action, answer.code, took),
            Answer::Sts(answer) => self.0.sts_calls.record(action, answer.code, took),
            Answer::Sns(answer) => self.0.sns_calls.record(action, answer.code(), took),
        }
    }

    async fn read(&self, head: &Parts, body: &mut Incoming, by: Instant, caller: &Caller) -> Read {
        let protocol = route::by_head(&head.headers, &head.uri);
        if let Some(reason) = unserved::emulator_path(head) {
            body::drain(head, body, by, caller).await;
            let form = if let Some(Protocol::Sqs(form)) = protocol { form } else { sqs::Form::Query };
            let asked = sqs::Asked { form, id: self.0.ids.next() };
            return Read::Answered(Answer::Sqs(sqs::refuse(asked, sqs::Error::not_served(reason))));
        }
        let Some(protocol) = protocol else {
            body::drain(head, body, by, caller).await;
            let certificate = self.0.gate.signer().certificate(head.uri.path());
            return certificate.map_or(Read::Nowhere, Read::Certificate);
        };
        let (bytes, in_use) = match self.body(head, body, by, caller).await {
            Ok(read) => read,
            Err(refusal) => return Read::Answered(self.refuse(protocol, refusal)),
        };
        let in_place = if protocol == Protocol::Api3 {
            API3_PARSED_IN_PLACE_BYTES_MAX
        } else {
            PARSED_IN_PLACE_BYTES_MAX
        };
        let parse = || self.parse(protocol, head, &bytes, in_use, caller);
        long_work::run_if(bytes.len() > in_place, caller.peer(), parse).await
    }

    /// Parses a request and checks its signature.
    fn parse(
        &self,
        protocol: Protocol,
        head: &Parts,
        bytes: &Bytes,
        in_use: Option<Taken>,
        caller: &Caller,
    ) -> Read {
        let form = match protocol {
            Protocol::Sqs(sqs::Form::Query) if route::is_signed_token_exchange(&head.headers, bytes) => {
                return self.exchange_token(caller, bytes);
            }
            Protocol::Sqs(form) => form,
            Protocol::Api3 => return self.read_api3(head, bytes, caller.peer(), in_use),
            Protocol::Sns => return self.read_sns(head, bytes, in_use),
            Protocol::Cmq | Protocol::Unclear => {
                let parameters = Parameters::parse(head.uri.query().unwrap_or_default(), bytes);
                match (protocol, parameters) {
                    (Protocol::Unclear, Ok(parameters)) if route::is_token_exchange(&parameters) => {
                        return self.exchange_token(caller, bytes);
                    }
                    (Protocol::Unclear, Ok(parameters)) => match route::by_parameters(&parameters) {
                        Protocol::Sqs(form) => form,
                        Protocol::Api3 => return self.read_api3(head, bytes, caller.peer(), in_use),
                        Protocol::Sns => return self.read_sns(head, bytes, in_use),
                        Protocol::Cmq | Protocol::Unclear => return self.read_cmq(head, parameters, in_use),
                    },
                    // CMQ has no call with so many.
                    (Protocol::Unclear, Err(_)) if route::has_sns_version(bytes) => {
                        return self.read_sns(head, bytes, in_use);
                    }
                    (Protocol::Unclear, Err(_)) => sqs::Form::Query,
                    (_, Ok(parameters)) => return self.read_cmq(head, parameters, in_use),
                    (_, Err(error)) => {
                        let refused = cmq::refuse(self.0.ids.next(), &error);
                        return Read::Answered(Answer::Cmq(refused, StatusCode::OK));
                    }
                }
            }
        };
        let asked = sqs::Asked { form, id: self.0.ids.next() };
        let request = sqs::Request::read(
            asked,
            &self.0.access,
            &self.0.gate,
            head,
            self.0.is_tls,
            wall_clock::now().as_secs(),
            bytes,
        );
        let in_use = in_use.filter(|_| !request.is_receive());
        Read::Sqs(request, in_use)
    }

    fn exchange_token(&self, caller: &Caller, body: &[u8]) -> Read {
        Read::Answered(Answer::Sts(self.0.tokens.serve(self.0.ids.next(), caller.peer(), body)))
    }

    fn read_sns(&self, head: &Parts, body: &[u8], in_use: Option<Taken>) -> Read {
        let (id, now_s) = (self.0.ids.next(), wall_clock::now().as_secs());
        Read::Sns(sns::Request::read(id, &self.0.access, head, self.0.is_tls, now_s, body), in_use)
    }

    fn read_api3(&self, head: &Parts, body: &[u8], peer: IpAddr, in_use: Option<Taken>) -> Read {
        let is_private = self.0.is_tls || pages::is_from_here(peer);
        let arrival = v3::Arrival { now_s: wall_clock::now().as_secs(), is_private };
        Read::Api3(v3::Request::read(self.0.ids.next(), &self.0.access, head, arrival, body), in_use)
    }

    fn read_cmq(&self, head: &Parts, parameters: Parameters<'_>, in_use: Option<Taken>) -> Read {
        let cmq_head = cmq::Head {
            method: head.method.as_str(),
            host: pages::host(head),
            path: head.uri.path(),
            now_s: wall_clock::now().as_secs(),
        };
        let request = cmq::Request::read(self.0.ids.next(), &self.0.access, &cmq_head, parameters);
        let in_use = in_use.filter(|_| !request.is_receive());
        Read::Cmq(request, in_use)
    }

    /// The body of a call, with the memory that it takes.
    async fn body(
        &self,
        head: &Parts,
        body: &mut Incoming,
        by: Instant,
        caller: &Caller,
    ) -> Result<(Bytes, Option<Taken>), Refusal<'static>> {
        // Where calls are signed, a page of another site cannot make any.
        let refusal = if self.0.access.is_open()
            && let Err(foreign) = pages::check_call(head, caller.peer())
        {
            Refusal::Foreign(foreign)
        } else {
            match head.method {
                // A GET too: behind an unread body, nobody would notice that the client of a long poll has left.
                Method::GET | Method::POST => {
                    let read = body::read(head, body, BODY_BYTES_MAX, by, caller).await;
                    let (bytes, in_use) = read.map_err(Refusal::Body)?;
                    return Ok(if head.method == Method::GET {
                        (Bytes::new(), None)
                    } else {
                        (bytes, Some(in_use))
                    });
                }
                ref other => Refusal::Method(other.clone()),
            }
        };
        body::drain(head, body, by, caller).await;
        Err(refusal)
    }
}

/// Numbers by which answers name their requests. They count up from one that no other process is likely to be near, and stay below 63
/// bits.
struct RequestIds(AtomicU64);

impl RequestIds {
    fn new() -> Self {
        let mut random = [0; 4];
        // Without randomness ids still tell the requests of one process apart.
        let _ = getrandom::fill(&mut random);
        Self(AtomicU64::new(u64::from(u32::from_le_bytes(random) >> 9) << 40))
    }

    fn next(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests;
