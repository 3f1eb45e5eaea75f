//! A FIFO queue is purged while producers go on, a pod is replaced, and the purge is undone.

use std::collections::BTreeMap;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;

use serde_json::{Value, json};

use crate::failure::{Failure, Result};
use crate::plugin::Plugin;
use crate::scene::{QUEUE, READY_MAX_SECONDS, Scene};
use crate::{check, command, kubectl, wait};

const FIFO: &str = "ledger.fifo";
const GROUPS: usize = 4;
const BATCH: usize = 8;
const WAIT_SECONDS: u64 = 180;

pub(super) fn run(scene: &Scene<'_>) -> Result<()> {
    let (kubectl, plugin) = (&scene.kubectl, Plugin::install(scene)?);
    scene.queue_with(json!({ "replicas": 3, "shards": 3 }))?;
    let fifo = json!({ "deduplicationScope": "MessageGroup", "contentBasedDeduplication": true });
    let spec = json!({ "brokerRef": { "name": QUEUE }, "fifo": fifo, "deletionPolicy": "Delete" });
    kubectl.declare("Queue", FIFO, spec)?;
    scene.settle("queue", FIFO, READY_MAX_SECONDS)?;
    plugin.authorize(scene, QUEUE)?;
    let load = scene.load(&[])?;

    let producers = Producers::default();
    thread::scope(|scope| {
        let (producers, plugin) = (&producers, &plugin);
        let threads =
            Vec::from_iter((0..GROUPS).map(|group| scope.spawn(move || producers.send(plugin, group))));
        let undone = purge_and_undo(scene, plugin, producers);
        producers.must_stop.store(true, Ordering::Relaxed);
        for thread in threads {
            thread.join().map_err(|_| Failure::new("a producer panicked"))??;
        }
        undone
    })?;
    load.finish("another queue purged, and the purge undone")?;

    let mut received = receive_all(&plugin, producers.counts().iter().sum())?;
    for (group, sent) in producers.counts().into_iter().enumerate() {
        check_group(group, sent, received.remove(&group.to_string()).unwrap_or_default())?;
    }
    Ok(())
}

fn purge_and_undo(scene: &Scene<'_>, plugin: &Plugin, producers: &Producers) -> Result<()> {
    producers.wait_for_batches(5)?;
    plugin.run(&["purge", FIFO, "--yes"])?;
    producers.wait_for_batches(2)?;
    let (_, listed) = wait::until("the trash has it", 30, || plugin.run(&["trash"]), |it| it.contains(FIFO))?;
    check::fact(listed.trim());

    let uid = scene.pod_uid()?;
    scene.kubectl.run(&["delete", "pod", &format!("{QUEUE}-cmq-0")])?;
    scene.wait_for_another_pod(&uid, READY_MAX_SECONDS)?;
    // A change of leader can fail the command, before or after the undo has begun.
    let undo = || {
        let undone = plugin.run(&["undo", FIFO, "--yes"]);
        Ok((plugin.run(&["trash", "--output=json"])?, undone.unwrap_or_else(|failure| failure.to_string())))
    };
    let (_, (_, undone)) =
        wait::until("the undo is done", WAIT_SECONDS, undo, |(trash, _)| trash.is_empty())?;
    check::fact(undone.trim());
    producers.wait_for_batches(2)
}

/// One producer for each group, which numbers its messages from 0.
#[derive(Default)]
struct Producers {
    sent: [AtomicUsize; GROUPS],
    must_stop: AtomicBool,
}

impl Producers {
    fn send(&self, plugin: &Plugin, group: usize) -> Result<()> {
        while !self.must_stop.load(Ordering::Relaxed) {
            let first = self.sent[group].load(Ordering::Relaxed);
            let lines = String::from_iter((first..first + BATCH).map(|number| format!("{number}\n")));
            let mut send = plugin.command(&["send", FIFO, "--lines", &format!("--group={group}")]);
            // The queue deduplicates what is sent again after the loss of a pod.
            let attempt = || command::output_of(send.stdin(Stdio::piped()), Some(&lines));
            wait::until("a batch is sent", WAIT_SECONDS, attempt, |_| true)?;
            self.sent[group].store(first + BATCH, Ordering::Relaxed);
            wait::seconds(1);
        }
        Ok(())
    }

    fn counts(&self) -> [usize; GROUPS] {
        self.sent.each_ref().map(|sent| sent.load(Ordering::Relaxed))
    }

    fn wait_for_batches(&self, batches: usize) -> Result<()> {
        let before = self.counts();
        let has_all =
            |now: &[usize; GROUPS]| now.iter().zip(before).all(|(now, old)| *now >= old + batches * BATCH);
        wait::until("each group gets messages", WAIT_SECONDS, || Ok(self.counts()), has_all).map(drop)
    }
}

/// The numbers of each group, in the order of their delivery.
fn receive_all(plugin: &Plugin, total: usize) -> Result<BTreeMap<String, Vec<usize>>> {
    let mut groups: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    while groups.values().map(Vec::len).sum::<usize>() < total {
        for line in
            plugin.run(&["receive", FIFO, "--limit=16", "--wait=20", "--delete", "--output=json"])?.lines()
        {
            let message: Value = serde_json::from_str(line)?;
            let number = serde_json::from_str(kubectl::text(&message, "/body/text"))?;
            groups.entry(kubectl::text(&message, "/group").into()).or_default().push(number);
        }
    }
    let more = plugin.run(&["receive", FIFO, "--wait=2"]);
    super::on_call::fails_with(more, "No message is ready").map(|()| groups)
}

/// What was purged returns behind what has arrived since, so a group begins with the first message after the purge.
fn check_group(group: usize, sent: usize, numbers: Vec<usize>) -> Result<()> {
    let cut = numbers.first().copied().unwrap_or_default();
    check::that(cut > 0, format!("the purge removed nothing of group {group}"))?;
    let (purged, later): (Vec<_>, Vec<_>) = numbers.into_iter().partition(|number| *number < cut);
    check::same(&format!("the purged messages of group {group}"), &Vec::from_iter(0..cut), &purged)?;
    check::same(&format!("the later messages of group {group}"), &Vec::from_iter(cut..sent), &later)
}
