//! What a listener does with a request: an API call, a probe, the metrics, or a file of the console.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

use cmq_base::long_work;
use cmq_metrics::Metrics;
use cmq_net::http::callers::{Caller, Resource};
use cmq_net::http::limits::{ANSWER_ALWAYS_BYTES_MAX, BODY_WITHIN};
use cmq_net::http::{Handler, Response, body, text};
use cmq_service::Service;
use http_body_util::{BodyExt, Full};
use hyper::body::{Body as _, Incoming};
use hyper::header::{ALLOW, CONTENT_TYPE, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, Request, StatusCode};
use prometheus::{TEXT_FORMAT, TextEncoder};
use tokio::sync::{Mutex, Semaphore, watch};
use tokio::time::Instant;

use super::audit::Audited;
use super::budget::Charge;
use super::call::Call;
use super::error::ApiError;
use super::guard::{Guard, Principal};
use super::query::Query;
use super::reply::{Body, Reply};
use super::route::{self, Matched, Need, Route};
use super::{Console, ConsolePort, Readiness, assets, cost, long_call, person, team};
use crate::pages;

/// What the port serves, for callers who ask for something else.
const PATHS: &str = "this port serves GET /livez, /readyz and /metrics, and the admin API below /api/v1/. SDKs use \
    the client port (--client-addr)\n";
const CONSOLE_PATHS: &str = "this port serves the console at /, and the admin API below /api/v1/\n";
/// Refused calls that wait for the rest of their bodies. Each holds a place of the port, and counts toward no team's share.
///
/// Beyond it: the broker sends the refusal at once, and may close the connection.
const DRAINS_MAX: usize = 8;
/// A call whose body needs more memory than this runs as long work: the time to read a body grows with that memory.
const LONG_CALL_BYTES: usize = 2 << 20;

/// Thousands of series take milliseconds and megabytes, so one scrape is encoded at a time.
static SCRAPING: Mutex<()> = Mutex::const_new(());

#[derive(Clone)]
pub(crate) struct Port {
    routes: &'static [Route],
    console: Arc<Console>,
    guard: Guard,
    /// None on the listeners of the console and of people, which have no probes either.
    metrics: Option<Metrics>,
    has_pages: bool,
    ready: watch::Receiver<Readiness>,
    drains: Arc<Semaphore>,
}

/// What the head of a permitted call says.
struct Admitted {
    principal: Principal,
    matched: Matched,
    query: Query,
    service: Result<Service, ApiError>,
    charge: Arc<Charge>,
}

impl Handler for Port {
    type Form = ();
    type Body = Body;

    async fn handle(self, caller: Caller, request: Request<Incoming>) -> hyper::Response<Body> {
        let (head, mut body) = request.into_parts();
        let reply = if head.uri.path().starts_with("/api/") {
            let mut audited =
                Audited::begin(self.console.options().access.audit(), self.routes, &head, caller.peer());
            let reply = self.call(&head, &mut body, &caller, &mut audited).await;
            audited.finish(reply.as_ref().err().map(|error| error.code));
            reply
        } else {
            self.page(&head, &caller).await.map(Reply::Whole)
        };
        let response = match reply {
            Ok(Reply::Metered(response)) => return response,
            Ok(Reply::Whole(response)) => response,
            Err(error) => error.response(),
        };
        hold(response, &caller).await.map(Into::into)
    }

    fn is_probe(&self, request: &Request<Incoming>) -> bool {
        matches!(request.uri().path(), "/livez" | "/readyz")
    }

    fn form(&self, _request: &Request<Incoming>) {}

    fn busy(&self, (): ()) -> Response {
        text(StatusCode::SERVICE_UNAVAILABLE, "too many calls at once; retry\n")
    }

    fn panicked(&self, (): ()) -> Response {
        text(StatusCode::INTERNAL_SERVER_ERROR, "internal error; the broker's log says more\n")
    }
}

impl Port {
    pub(crate) fn admin(
        routes: &'static [Route],
        metrics: Metrics,
        console: Arc<Console>,
        ready: watch::Receiver<Readiness>,
    ) -> Self {
        let (tls, options) = (console.settings().admin_tls.clone(), console.options());
        let (has_pages, guard) = match &options.port {
            // A browser has no client certificate, so with TLS the console needs a key.
            ConsolePort::Admin(key) => {
                (tls.is_none() || key.is_some(), Guard::of_admin_port(tls, key.clone(), options.is_read_only))
            }
            ConsolePort::Own { admin_key } => {
                // Whoever has the key of a read-only console must not get around that here.
                let is_read_only = options.is_read_only && admin_key.is_some();
                (false, Guard::of_admin_port(tls, admin_key.clone(), is_read_only))
            }
        };
        Self {
            routes,
            console,
            guard,
            metrics: Some(metrics),
            has_pages,
            ready,
            drains: Semaphore::new(DRAINS_MAX).into(),
        }
    }

    pub(crate) fn console(
        routes: &'static [Route],
        guard: Guard,
        console: Arc<Console>,
        ready: watch::Receiver<Readiness>,
    ) -> Self {
        Self {
            routes,
            console,
            guard,
            metrics: None,
            has_pages: true,
            ready,
            drains: Semaphore::new(DRAINS_MAX).into(),
        }
    }

    /// Serves a call below `/api/`. One that is refused costs no memory for its body.
    async fn call(
        &self,
        head: &Parts,
        body: &mut Incoming,
        caller: &Caller,
        audited: &mut Audited,
    ) -> Result<Reply, ApiError> {
        let by = Instant::now() + BODY_WITHIN;
        let Admitted { principal, matched, query, service, charge } =
            match self.admit(head, body.size_hint().upper(), caller, audited).await {
                Ok(admitted) => admitted,
                Err(error) => {
                    if let Ok(_permit) = self.drains.try_acquire() {
                        body::drain(head, body, by, caller).await;
                    }
                    return Err(error);
                }
            };
        let route = matched.route;
        let (body, memory) = body::read(head, body, route.body_bytes_max, by, caller).await?;
        let owner = charge.tenant().unwrap_or(route.id);
        let is_large = cost::expected(body.len()) > LONG_CALL_BYTES;
        let cost = long_work::run_if(is_large, owner, || cost::of(&body)).await;
        charge.resize(cost)?;
        let call = Call {
            console: self.console.clone(),
            caller: caller.clone(),
            routes: self.routes,
            matched,
            query,
            body,
            _memory: memory,
            charge: charge.clone(),
            may_change: self.guard.check_need(&principal, Need::Change).is_ok(),
            principal,
            service,
            is_ready: self.ready.borrow().is_ok(),
            respond_at: Arc::default(),
        };
        let respond_at = call.respond_at.clone();
        let turn = match charge.walk() {
            Some(walk) if route.is_walk => Some(walk.lock_owned().await),
            _ => None,
        };
        let serving = route.serve(call);
        let is_long = route.is_long || cost > LONG_CALL_BYTES;
        let reply = if is_long { long_call::drive(owner, serving).await } else { serving.await };
        drop(turn);
        if let Some(at) = respond_at.get() {
            tokio::time::sleep_until(*at).await;
        }
        reply
    }

    /// Checks a call by its head, and reserves memory for a body of the `announced` length.
    async fn admit(
        &self,
        head: &Parts,
        announced: Option<u64>,
        caller: &Caller,
        audited: &mut Audited,
    ) -> Result<Admitted, ApiError> {
        let matched = route::find(self.routes, &head.method, head.uri.path());
        let needs = matched.as_ref().map_or(Need::Read, |matched| matched.route.needs);
        let principal = self.guard.authenticate(head, needs, &self.console.options().access).await?;
        audited.identify(&principal);
        if let Some(identity) = principal.identity() {
            // Through port forwards, all teams have the same address.
            caller.set_tenant(identity.parts().0);
            team::check_admitted(&self.console.options().access, identity.parts().0)?;
        }
        let matched = matched?;
        self.guard.authorize(&principal, matched.route)?;
        let query = Query::parse(head.uri.query().unwrap_or_default(), matched.route.parameters)?;
        let service = self.console.opened().map(|opened| audited.observe(&opened.service));
        let (service, tenant) = match &principal {
            Principal::Token(holder) => {
                (Ok(team::confine(&service?, &holder.identity)?), Some(holder.identity.parts().0.into()))
            }
            Principal::Person(acting) => {
                (Ok(acting.confine(service?)), Some(person::identity(&acting.person().name)))
            }
            _ => (service, None),
        };
        let (charge, most) = (self.console.budget().enter(tenant)?, matched.route.body_bytes_max as u64);
        // A longer body is refused unread.
        if announced.is_none_or(|length| length <= most) {
            charge.reserve(cost::expected(announced.unwrap_or(most) as usize)).await?;
        }
        Ok(Admitted { principal, matched, query, service, charge: Arc::new(charge) })
    }

    /// Self-service lets teams forward any port, past a NetworkPolicy, and the metrics name the queues of all teams.
    async fn admit_scrape(&self, head: &Parts, peer: IpAddr) -> Result<(), ApiError> {
        pages::check(head, peer)?;
        let access = &self.console.options().access;
        // The sidecar of a service mesh connects from another loopback address.
        let is_forwarded = peer.to_canonical() == Ipv4Addr::LOCALHOST || peer == Ipv6Addr::LOCALHOST;
        if is_forwarded
            && (self.console.guards_local_metrics() || team::has_self_service(access))
            && self.guard.authenticate(head, Need::Read, access).await?.identity().is_some()
        {
            return Err(team::not_for_teams());
        }
        Ok(())
    }

    async fn page(&self, head: &Parts, caller: &Caller) -> Result<Response, ApiError> {
        let paths = if self.metrics.is_some() { PATHS } else { CONSOLE_PATHS };
        let is_read = head.method == Method::GET || head.method == Method::HEAD;
        Ok(match (head.uri.path(), &self.metrics) {
            ("/livez" | "/readyz" | "/metrics", Some(_)) if !is_read => {
                let mut response = text(StatusCode::METHOD_NOT_ALLOWED, paths);
                response.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
                response
            }
            ("/livez", Some(_)) => text(StatusCode::OK, "ok\n"),
            ("/readyz", Some(_)) => self.readiness(),
            ("/metrics", Some(metrics)) => {
                self.admit_scrape(head, caller.peer()).await?;
                self.metrics_page(metrics.clone()).await?
            }
            (person::SIGN_IN_PATH, _) if is_read && let Some(sign_in) = self.guard.sign_in() => {
                person::sign_in_document(sign_in)
            }
            (path, _)
                if is_read
                    && self.has_pages
                    && let Some(file) =
                        assets::find(self.console.options().assets, path, self.guard.sign_in()) =>
            {
                file
            }
            _ => text(StatusCode::NOT_FOUND, paths),
        })
    }

    fn readiness(&self) -> Response {
        match *self.ready.borrow() {
            Ok(()) => text(StatusCode::OK, "ok\n"),
            Err(why) => text(StatusCode::SERVICE_UNAVAILABLE, format!("not ready: {why}\n")),
        }
    }

    async fn metrics_page(&self, metrics: Metrics) -> Result<Response, ApiError> {
        metrics.set_ready(self.ready.borrow().is_ok());
        metrics.set_last_backup(self.console.backups().last().map_or(0, |backup| backup.completed_ms));
        metrics.node.refresh().await;
        let _scraping = SCRAPING.lock().await;
        let page = long_work::run_now(|| TextEncoder::new().encode_to_string(&metrics.registry().gather()));
        let mut response = text(StatusCode::OK, page.map_err(ApiError::internal)?);
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(TEXT_FORMAT));
        Ok(response)
    }
}

/// Counts an answer against the memory for answers until its client has read it.
async fn hold(response: Response, caller: &Caller) -> Response {
    let (head, body) = response.into_parts();
    let Ok(body) = body.collect().await;
    let body = body.to_bytes();
    match caller.take(Resource::AnswerBytes, body.len()) {
        Ok(memory) => Response::from_parts(head, Full::new(memory.hold(body))),
        // It may say that something was done.
        Err(_) if body.len() <= ANSWER_ALWAYS_BYTES_MAX => Response::from_parts(head, Full::new(body)),
        Err(_) => {
            ApiError::busy("the broker is busy: answers that clients have not read yet; retry").response()
        }
    }
}

#[cfg(test)]
mod tests {
    use cmq_net::http::callers::Callers;
    use prometheus::IntCounter;

    use super::*;
    use crate::admin::{NotReady, Settings};

    async fn check(ready: Readiness, method: &Method, path: &str, status: u16) -> Response {
        let port = Port::admin(
            &[],
            Metrics::new(),
            Arc::new(Console::new(Settings::default())),
            watch::channel(ready).1,
        );
        let callers = Callers::new([1, 1, 0, 0, 0], IntCounter::new("closed", "closed").unwrap());
        let entered = callers.enter(Ipv4Addr::LOCALHOST.into()).unwrap();
        let (head, ()) = Request::builder().method(method).uri(path).body(()).unwrap().into_parts();
        let response = port.page(&head, entered.caller()).await.unwrap();
        assert_eq!(response.status().as_u16(), status, "{method} {path}");
        response
    }

    #[tokio::test]
    async fn what_was_done_is_said_without_memory_for_answers() {
        let callers = Callers::new([1, 1, 0, 0, 0], IntCounter::new("closed", "closed").unwrap());
        let entered = callers.enter(Ipv4Addr::LOCALHOST.into()).unwrap();
        let answer = hold(text(StatusCode::OK, "done"), entered.caller()).await;
        assert_eq!(answer.status(), StatusCode::OK);
    }

    #[tokio::test]
    async fn a_broker_that_is_not_ready_says_why() {
        let body = check(Err(NotReady::DiskHangs), &Method::GET, "/readyz", 503).await.into_body();
        let text = body.collect().await.unwrap().to_bytes();
        assert_eq!(text, "not ready: the disk does not answer: check the volume\n");
    }

    #[tokio::test]
    async fn pages() {
        check(Err(NotReady::Starting), &Method::GET, "/livez", 200).await;
        check(Err(NotReady::Starting), &Method::GET, "/readyz", 503).await;
        check(Ok(()), &Method::GET, "/readyz", 200).await;
        check(Ok(()), &Method::HEAD, "/readyz", 200).await;
        let metrics = check(Err(NotReady::Starting), &Method::GET, "/metrics", 200).await;
        assert_eq!(metrics.headers()[CONTENT_TYPE], TEXT_FORMAT);
        check(Ok(()), &Method::GET, "/", 404).await;
        check(Ok(()), &Method::POST, "/v2/index.php", 404).await;
        let refused = check(Ok(()), &Method::POST, "/metrics", 405).await;
        assert_eq!(refused.headers()[ALLOW], "GET, HEAD");
    }
}
