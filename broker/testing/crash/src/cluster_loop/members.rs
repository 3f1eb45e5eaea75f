//! Members come and go: a broker alone becomes one of three and of five, and is alone again.

use std::time::{Duration, Instant};

use cmq_harness::error::{Error, Result};
use cmq_harness::http::Connection;
use serde_json::{Value, json};

use super::fleet::Fleet;
use super::{Harm, Run};

/// How long a broker is away that must catch up without a snapshot.
const AWAY: Duration = Duration::from_secs(10);
/// Members that take longer to change are a finding.
const SETTLED_WITHIN: Duration = Duration::from_secs(60);
const SETTLED_POLL: Duration = Duration::from_millis(20);
/// A broker is killed within this time after an order.
const HARMED_WITHIN: Duration = Duration::from_millis(1_500);

/// The faults of one way from one broker to five and back, with kills between two steps. If `is_harmed`, brokers are killed also
/// during the steps, and one is away for a while.
pub fn way(is_harmed: bool) -> Vec<Harm> {
    let change = |from, to| Harm::Change { from, to, is_harmed };
    let mut way = vec![Harm::Outage, change(1, 3), Harm::Kill, change(3, 5), Harm::Kill];
    way.extend(is_harmed.then_some(Harm::Absence));
    way.extend([change(5, 3), Harm::Kill, change(3, 1)]);
    way
}

impl Run<'_> {
    /// Orders the first brokers to be the members, so many, and waits until they are. If `is_harmed`, one that was or is to be a
    /// member is killed meanwhile.
    pub(super) async fn change_members(&mut self, count: usize, is_harmed: bool) -> Result<()> {
        let (before, members) = (self.fleet.members.clone(), (0..count).collect::<Vec<_>>());
        let newcomers: Vec<usize> = members.iter().filter(|at| !before.contains(at)).copied().collect();
        let leavers: Vec<usize> = before.iter().filter(|at| !members.contains(at)).copied().collect();
        self.fleet.start(&newcomers)?;
        self.fleet.order(&members).await?;
        if is_harmed {
            let harmed = self.random.usize(..before.len().max(count));
            tokio::time::sleep(HARMED_WITHIN.mul_f64(self.random.f64())).await;
            self.kill(&[harmed]).await?;
            self.fleet.start(&[harmed])?;
            if members.contains(&harmed) {
                // One that has left meanwhile would wait to be invited.
                self.fleet.ready(&[harmed]).await?;
            }
        }
        self.fleet.ready(&newcomers).await?;
        self.fleet.without_votes(&leavers).await?;
        for at in leavers {
            self.stop(at).await?;
        }
        self.fleet.members = members;
        self.fleet.settled().await
    }

    /// A broker is away for a while, and catches up by the log.
    pub(super) async fn be_away(&mut self, at: usize) -> Result<()> {
        self.kill(&[at]).await?;
        tokio::time::sleep(AWAY).await;
        self.fleet.start(&[at])?;
        self.fleet.ready(&[at]).await?;
        self.fleet.settled().await?;
        if self.fleet.took_snapshot(at)? {
            return Err(Error::Server(format!("broker {} took a snapshot after {AWAY:?}", at + 1)));
        }
        Ok(())
    }
}

impl Fleet {
    /// Orders brokers to be the members.
    pub(super) async fn order(&self, members: &[usize]) -> Result<()> {
        let mut order = Vec::new();
        for at in members {
            let said = self.ask_members(*at, "GET", "").await?;
            let address = self.brokers[*at].ports.peer.to_string();
            order.push(json!({"slot": at + 1, "volume": said["volume"], "address": address}));
        }
        // With more members than copies, each stores only some of the shards.
        let order = json!({"members": order, "shards": if members.len() > 3 { members.len() } else { 1 }})
            .to_string();
        self.ask_members(members[0], "PUT", &order).await.map(drop)
    }

    /// Waits until every shard has all members, and no other one.
    async fn settled(&self) -> Result<()> {
        self.hears("the members to change", |said| said["settled"] == true).await
    }

    /// Waits until brokers that are to leave may end.
    async fn without_votes(&self, leavers: &[usize]) -> Result<()> {
        let votes = |said: &Value, slot: usize| {
            let members = said["members"].as_array().into_iter().flatten();
            members.filter(|member| member["slot"] == slot).any(|member| member["votes"] != 0)
        };
        let is_over = |said: &Value| {
            // An empty list says that the broker has not heard of the others.
            said["members"][0].is_object() && !leavers.iter().any(|at| votes(said, at + 1))
        };
        self.hears("votes to change", is_over).await
    }

    async fn hears(&self, what: &str, is_over: impl Fn(&Value) -> bool) -> Result<()> {
        let began = Instant::now();
        loop {
            let said = self.ask_members(0, "GET", "").await?;
            if is_over(&said) {
                return Ok(());
            }
            if began.elapsed() > SETTLED_WITHIN {
                return Err(Error::Timeout { what: format!("{what}, {said}"), limit: SETTLED_WITHIN });
            }
            tokio::time::sleep(SETTLED_POLL).await;
        }
    }

    /// Asks a broker until it answers: one that was just started does not listen yet, or has no leader.
    async fn ask_members(&self, at: usize, method: &str, body: &str) -> Result<Value> {
        let length = body.len();
        let head = format!("Host: localhost\r\nx-requested-by: test\r\nContent-Length: {length}");
        let request = format!("{method} /api/v1/members HTTP/1.1\r\n{head}\r\n\r\n{body}");
        let began = Instant::now();
        loop {
            let said = match Connection::open(self.brokers[at].ports.admin).await {
                Ok(mut connection) => match connection.exchange(request.as_bytes()).await {
                    Ok(answer) if answer.status == 200 => {
                        return serde_json::from_slice(answer.body)
                            .map_err(|error| Error::Http(error.to_string()));
                    }
                    Ok(answer) => String::from_utf8_lossy(answer.body).into_owned(),
                    Err(error) => error.to_string(),
                },
                Err(error) => error.to_string(),
            };
            if began.elapsed() > SETTLED_WITHIN {
                return Err(Error::Server(format!("{method} /api/v1/members at broker {}: {said}", at + 1)));
            }
            tokio::time::sleep(SETTLED_POLL).await;
        }
    }
}
