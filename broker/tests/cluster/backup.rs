//! Backups of three brokers, while workers pass jobs back and forth between two queues.

use std::cell::RefCell;
use std::process::Command;
use std::rc::Rc;

use tokio::task::{JoinSet, spawn_blocking};

use super::*;

const BROKER: &str = env!("CARGO_BIN_EXE_cmq-broker");
const JOBS: usize = 12;
/// Step N of a job is in queue N modulo 2.
const QUEUES: [&str; 2] = ["even", "odd"];

/// For each job, the newest step whose send is acknowledged.
type Steps = [usize; JOBS];

fn parse(message: &cmq::Message) -> (usize, usize) {
    let (job, step) = message.msg_body.split_once(' ').unwrap();
    (job.parse().unwrap(), step.parse().unwrap())
}

async fn send_step(client: &mut Client, job: usize, step: usize) {
    must(client, "SendMessage", QUEUES[step % 2], &[("msgBody", &format!("{job} {step}"))]).await;
}

async fn poll(client: &mut Client, queue: &str, seconds: &str) -> Vec<cmq::Message> {
    client.call("ReceiveMessage", queue, [("pollingWaitSeconds", seconds)]).await.unwrap().messages()
}

/// Sends the result to one broker, and then deletes the input at another.
async fn work(from: SocketAddr, to: SocketAddr, queue: &str, acknowledged: Rc<RefCell<Steps>>) {
    let (mut from, mut to) = (Client::new(from), Client::new(to));
    loop {
        for input in poll(&mut from, queue, "1").await {
            let (job, step) = parse(&input);
            // Duplicates must not go on too: they would hide a loss.
            if acknowledged.borrow()[job] <= step {
                send_step(&mut to, job, step + 1).await;
                let newest = &mut acknowledged.borrow_mut()[job];
                *newest = (*newest).max(step + 1);
            }
            from.call("DeleteMessage", queue, [("receiptHandle", &input.receipt_handle)]).await.unwrap();
        }
    }
}

async fn tool(arguments: [&str; 5]) -> Result<(), String> {
    let arguments = arguments.map(str::to_owned);
    let output = spawn_blocking(|| Command::new(BROKER).args(arguments).output()).await.unwrap().unwrap();
    if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).into_owned()) }
}

#[tokio::test]
async fn a_backup_has_the_input_or_the_result_of_each_worker() {
    let dir = tempfile::tempdir().unwrap();
    for (file, acknowledged) in LocalSet::new().run_until(back_up_each_broker(dir.path())).await {
        let new = file.with_extension("restored");
        tool(["restore", "--from", file.to_str().unwrap(), "--data-dir", new.to_str().unwrap()])
            .await
            .unwrap();
        let restored = Program::new(BROKER).start(&new, &new.with_extension("log")).await.unwrap();
        let mut client = Client::new(restored.client);
        let mut missing = BTreeSet::from_iter(acknowledged.into_iter().enumerate());
        // The leases of the workers have to end.
        let until = Instant::now() + ELECTED_WITHIN;
        while !missing.is_empty() {
            assert!(Instant::now() < until, "these jobs are lost, from these steps on: {missing:?}");
            for queue in QUEUES {
                for (job, step) in poll(&mut client, queue, "0").await.iter().map(parse) {
                    missing.retain(|(other, wanted)| *other != job || step < *wanted);
                }
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Returns each backup, and how far the jobs were when it began.
async fn back_up_each_broker(dir: &Path) -> Vec<(PathBuf, Steps)> {
    let ports = Ports::reserve(3).unwrap();
    let program = one_of(&ports).with(&["--shards", "3"]);
    let mut brokers = Vec::from_iter(ports.iter().map(|ports| spawn(dir, &program, ports)));
    for broker in &mut brokers {
        broker.ready().await.unwrap();
    }
    let mut client = Client::new(ports[0].client);
    for queue in QUEUES {
        must(&mut client, "CreateQueue", queue, &[("visibilityTimeout", "3")]).await;
    }
    for job in 0..JOBS {
        send_step(&mut client, job, 0).await;
    }
    let (acknowledged, mut workers) = (Rc::<RefCell<Steps>>::default(), JoinSet::new());
    for at in 0..JOBS {
        let (from, to) = (ports[at % 3].client, ports[(at + 1) % 3].client);
        workers.spawn_local(work(from, to, QUEUES[at % 2], acknowledged.clone()));
    }
    let (mut made, mut before) = (Vec::new(), Steps::default());
    for (at, ports) in ports.iter().enumerate() {
        while acknowledged.borrow().iter().zip(before).any(|(now, before)| *now < before + 2) {
            assert!(workers.try_join_next().is_none(), "a worker has failed");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        before = *acknowledged.borrow();
        let (from, file) = (format!("http://{}", ports.admin), dir.join(format!("backup-{at}")));
        // On a busy machine, a broker may stall for longer than deletes wait.
        let until = Instant::now() + ELECTED_WITHIN;
        while let Err(error) = tool(["backup", "--from", &from, "--to", file.to_str().unwrap()]).await {
            assert!(error.contains("503") && Instant::now() < until, "{error}");
        }
        made.push((file, before));
    }
    made
}
