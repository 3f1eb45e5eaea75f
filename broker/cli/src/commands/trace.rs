//! `cmq trace`.

use anyhow::Result;
use clap::{ArgGroup, Args, value_parser};
use cmq_admin::trace::{Event, Gap, Location, Trace as Timeline, TraceSwitch};

use super::Outcome;
use crate::client::{Client, Path};
use crate::target::Target;
use crate::terminal::format::{cell, count, exact_time, word};
use crate::terminal::{Terminal, table};

#[derive(Args)]
#[command(group(ArgGroup::new("place").args(["queue", "topic"])))]
pub(crate) struct Trace {
    /// The id that a send, a receive or a publish returned [default: the latest events of --queue or --topic]
    #[arg(required_unless_present = "place")]
    id: Option<String>,
    /// Look in this queue
    #[arg(short, long)]
    queue: Option<String>,
    /// Look in this topic
    #[arg(short, long)]
    topic: Option<String>,
    /// Show up to this many events if you give no id, 1000 at most [default: 100]
    #[arg(short, long, value_name = "N", conflicts_with = "id", value_parser = value_parser!(u16).range(1..=1_000))]
    limit: Option<u16>,
    /// Start tracing a queue or topic that is not declared in YAML
    #[arg(long, requires = "place", conflicts_with_all = ["id", "limit", "off"])]
    on: bool,
    /// Stop tracing a queue or topic that is not declared in YAML
    #[arg(long, requires = "place", conflicts_with_all = ["id", "limit"])]
    off: bool,
}

impl Trace {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let (client, place) = match (&mut self.queue, &mut self.topic) {
            (Some(queue), _) => (target.connect_to_queue(queue).await?, Some(("queues", queue))),
            (_, Some(topic)) => (target.connect_to_topic(topic).await?, Some(("topics", topic))),
            _ => (target.connect().await?, None),
        };
        if let Some((kind, name)) = place.filter(|_| self.on || self.off) {
            return switch(&client, kind, name, TraceSwitch { trace: self.on }, terminal).await;
        }
        let path = Path::new(["trace"])
            .with_optional("id", self.id.as_deref().map(str::trim))
            .with_optional("queue", self.queue)
            .with_optional("topic", self.topic)
            .with_optional("limit", self.limit);
        let timeline: Timeline = client.get(&path).await?;
        terminal.show(&timeline, lines(&timeline, self.id.is_some()))?;
        Ok(Outcome::success_if(!timeline.events.is_empty() || !timeline.locations.is_empty()))
    }
}

async fn switch(
    client: &Client,
    kind: &str,
    name: &str,
    wanted: TraceSwitch,
    terminal: &Terminal,
) -> Result<Outcome> {
    let switch: TraceSwitch = client.put(&Path::new([kind, name, "trace"]), &wanted).await?;
    terminal
        .show(&switch, [format!("The trace of {name} is {}.", if switch.trace { "on" } else { "off" })])?;
    Ok(Outcome::Success)
}

fn lines(timeline: &Timeline, is_one_message: bool) -> Vec<String> {
    let Timeline { summary, locations, events, omitted, gaps, .. } = timeline;
    let mut sections = vec![vec![summary.clone()]];
    if !events.is_empty() {
        sections.push(event_table(events, is_one_message));
    }
    if !locations.is_empty() {
        sections.push(table(["NOW IN", "MESSAGE", "STATE", "HELD BY"], locations.iter().map(location_row)));
    }
    let mut caveats = Vec::from_iter(gaps.iter().map(gap));
    if *omitted > 0 {
        let which = if is_one_message { "in the middle" } else { "before these; see --limit" };
        caveats.push(format!("Not shown: {} {which}.", count(*omitted, "event")));
    }
    sections.push(caveats);
    sections.retain(|section| section.iter().any(|line| !line.is_empty()));
    sections.join(&String::new())
}

fn event_table(events: &[Event], is_one_message: bool) -> Vec<String> {
    let rows = events.iter().map(|event| {
        let id = cell(event.sqs_id.as_ref().or(event.publish_id.as_ref()));
        [exact_time(event.at_ms), id, event.place.to_string(), event.title.clone(), event.detail.clone()]
    });
    if is_one_message {
        table(
            ["TIME", "WHERE", "EVENT", "DETAIL"],
            rows.map(|[time, _, place, title, detail]| [time, place, title, detail]),
        )
    } else {
        table(["TIME", "MESSAGE", "WHERE", "EVENT", "DETAIL"], rows)
    }
}

fn location_row(Location { place, parked, message, holder, .. }: &Location) -> [String; 4] {
    let state = if *parked { "parked".into() } else { word(&message.state) };
    [place.to_string(), message.sqs_id.clone(), state, cell(holder.as_ref())]
}

fn gap(gap: &Gap) -> String {
    let bounds = [("from", gap.from_ms), ("until", gap.to_ms)];
    let period = bounds.into_iter().filter_map(|(word, ms)| Some(format!(" {word} {}", exact_time(ms?))));
    let place = gap.place.to_string();
    let subject = if place.is_empty() { "Events".into() } else { format!("{place}: events") };
    format!("{subject}{} may be missing: {}", String::from_iter(period), gap.detail)
}
