//! The time from a send to a consumer that waits for it.
//!
//! Sends start at random (Poisson) times: in a closed loop they would fall into step with the server's syncs. Each body
//! begins with its scheduled time, from which latencies count, so the wait for a free producer is part of them.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::{Duration, Instant};

use cmq_harness::error::{Error, Result};
use memchr::memmem;
use tokio::task::JoinSet;

use super::MESSAGE_BYTES;
use crate::cmq;
use crate::load::{OpenPlan, Schedule, Timer, flatten};
use crate::stats::Latencies;

/// Stands before the scheduled time in a body. No id or receipt handle has a blank.
const MARK: &str = "scheduled at ";
const TIME_DIGITS: usize = 16;
/// How long after the end of a round its last message may arrive.
const LATE_MAX: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

pub(crate) trait Producer: 'static {
    /// Sends one message, and waits until it is durable.
    async fn produce(&mut self, body: &str) -> Result<()>;
}

pub(crate) trait Consumer: 'static {
    type Receipt;

    /// Waits for one message. Gives bytes that contain its body, and what deletes it.
    async fn receive(&mut self) -> Result<(Vec<u8>, Self::Receipt)>;

    async fn delete(&mut self, receipt: Self::Receipt) -> Result<()>;
}

/// Latencies of the messages that were scheduled in the window.
#[derive(Debug, Default)]
pub(crate) struct Deliveries {
    pub(crate) acknowledged: Latencies,
    pub(crate) received: Latencies,
}

/// Runs one round on an empty queue, until every message is deleted. Must run in a `LocalSet`.
pub(crate) async fn run(clients: Vec<(impl Producer, impl Consumer)>, plan: OpenPlan) -> Result<Deliveries> {
    let round = Rc::new(Round {
        plan,
        start: Instant::now(),
        schedule: RefCell::new(Schedule::new(plan.rate, plan.seed)),
        undeleted: Cell::new(0),
        deliveries: RefCell::default(),
    });
    let (mut producers, mut consumers) = (JoinSet::new(), JoinSet::new());
    for (producer, consumer) in clients {
        consumers.spawn_local(round.clone().consume(consumer));
        producers.spawn_local(round.clone().produce(producer));
    }
    let limit = plan.warm_up + plan.window + LATE_MAX;
    while !producers.is_empty() || round.undeleted.get() > 0 {
        if round.start.elapsed() > limit {
            return Err(Error::Timeout {
                what: format!("a round of {} arrivals a second", plan.rate),
                limit,
            });
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        while let Some(ended) = producers.try_join_next().or_else(|| consumers.try_join_next()) {
            flatten(ended)?;
        }
    }
    consumers.shutdown().await;
    let deliveries = round.deliveries.take();
    if deliveries.received.count() == 0 {
        return Err(Error::Usage("no send fell into a round: raise --arrivals or --round".into()));
    }
    Ok(deliveries)
}

struct Round {
    plan: OpenPlan,
    start: Instant,
    schedule: RefCell<Schedule>,
    undeleted: Cell<i64>,
    deliveries: RefCell<Deliveries>,
}

impl Round {
    async fn produce(self: Rc<Self>, mut producer: impl Producer) -> Result<()> {
        let mut timer = Timer::new()?;
        let padding = cmq::body(MESSAGE_BYTES - MARK.len() - TIME_DIGITS, fastrand::u64(..));
        loop {
            let scheduled = self.schedule.borrow_mut().next();
            if scheduled >= self.plan.warm_up + self.plan.window {
                return Ok(());
            }
            let body = format!("{MARK}{:0TIME_DIGITS$}{padding}", scheduled.as_nanos());
            timer.sleep_until(self.start + scheduled).await?;
            self.undeleted.update(|count| count + 1);
            producer.produce(&body).await?;
            self.record(scheduled, &mut self.deliveries.borrow_mut().acknowledged);
        }
    }

    async fn consume(self: Rc<Self>, mut consumer: impl Consumer) -> Result<()> {
        loop {
            let (message, receipt) = consumer.receive().await?;
            let scheduled = scheduled_time(&message)
                .ok_or_else(|| Error::Server("a consumer got a message that no producer sent".into()))?;
            self.record(scheduled, &mut self.deliveries.borrow_mut().received);
            consumer.delete(receipt).await?;
            self.undeleted.update(|count| count - 1);
        }
    }

    fn record(&self, scheduled: Duration, latencies: &mut Latencies) {
        if scheduled >= self.plan.warm_up {
            latencies.add((self.start + scheduled).elapsed());
        }
    }
}

fn scheduled_time(message: &[u8]) -> Option<Duration> {
    let digits = message[memmem::find(message, MARK.as_bytes())? + MARK.len()..].get(..TIME_DIGITS)?;
    str::from_utf8(digits).ok()?.parse().ok().map(Duration::from_nanos)
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
    use tokio::task::LocalSet;

    use super::*;

    const SEND_TIME: Duration = Duration::from_millis(10);

    impl Producer for UnboundedSender<String> {
        async fn produce(&mut self, body: &str) -> Result<()> {
            assert_eq!(body.len(), MESSAGE_BYTES);
            tokio::time::sleep(SEND_TIME).await;
            self.send(format!(r#"{{"Body":"{body}"}}"#)).unwrap();
            Ok(())
        }
    }

    impl Consumer for UnboundedReceiver<String> {
        type Receipt = ();

        async fn receive(&mut self) -> Result<(Vec<u8>, ())> {
            Ok((self.recv().await.unwrap().into_bytes(), ()))
        }

        async fn delete(&mut self, (): ()) -> Result<()> {
            Ok(())
        }
    }

    #[tokio::test]
    async fn each_message_of_the_window_counts_from_its_scheduled_time() {
        let time = Duration::from_millis(20);
        let plan = OpenPlan { rate: 1000.0, connections: 1, warm_up: time, window: time, seed: 1 };
        let (producer, consumer) = unbounded_channel::<String>();
        let round = run(vec![(producer.clone(), consumer)], plan);
        let mut deliveries = LocalSet::new().run_until(round).await.unwrap();

        let mut schedule = Schedule::new(plan.rate, plan.seed);
        let sent: Vec<_> =
            std::iter::repeat_with(|| schedule.next()).take_while(|at| *at < 2 * time).collect();
        let counted = sent.iter().filter(|at| **at >= time).count();
        assert_eq!((deliveries.acknowledged.count(), deliveries.received.count()), (counted, counted));
        let queued = SEND_TIME * sent.len() as u32 - 2 * time;
        assert!(deliveries.received.per_mille(1000) >= queued.as_secs_f64() * 1e3);
    }
}
