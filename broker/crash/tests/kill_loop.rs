//! The loop itself, on an honest queue and on the same queue without its sync.

use cmq_crash::command::Setup;
use cmq_crash::forgetfs::{self, Survival};
use cmq_crash::kill_loop::{self, Plan};
use cmq_crash::report::{Expectation, Outcome, Report};
use cmq_crash::volume::Loss;
use cmq_harness::ledger::Event;
use cmq_harness::process::Program;
use tempfile::TempDir;
use tokio::task::LocalSet;

const KILLS: u32 = 3;

/// Whether the queue syncs before it answers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sync {
    On,
    Off,
}

async fn run(loss: Loss, sync: Sync, seed: u64) -> Report {
    let root = TempDir::new().expect("a temporary directory can be made");
    let value = if sync == Sync::Off { "off" } else { "on" };
    let setup = Setup {
        program: Program {
            environment: vec![("CMQ_TEST_COMMIT_SYNC".into(), value.into())],
            ..Program::new(env!("CARGO_BIN_EXE_crash-stand-in"))
        },
        root: root.path().to_owned(),
        loss,
        acknowledged_min: 300,
        connections: 10,
        seed,
    };
    let plan = Plan { setup, kills: KILLS, visibility_s: vec![1, 4], stop_at_loss: sync == Sync::Off };
    let report = LocalSet::new().run_until(kill_loop::run(&plan)).await.expect("the loop can be run");
    println!("{report}");
    report
}

fn is_skipped() -> bool {
    let reason = forgetfs::unavailable();
    if let Some(reason) = &reason {
        println!("skipped: {reason}");
    }
    reason.is_some()
}

#[tokio::test]
async fn an_honest_queue_survives_its_process() {
    let report = run(Loss::None, Sync::On, 1).await;
    assert!(report.meets(Expectation::Sound) && !report.meets(Expectation::Loss));
    assert_eq!(report.kills(), KILLS);
    assert!(report.totals().get(Event::Deleted) >= 300 && report.totals().get(Event::ReceivedAgain) > 0);
}

#[tokio::test]
async fn an_honest_queue_survives_a_power_cut() {
    if is_skipped() {
        return;
    }
    let report = run(Loss::PowerCut(None), Sync::On, 2).await;
    assert!(report.meets(Expectation::Sound) && !report.meets(Expectation::Loss));
    assert_eq!(report.kills(), KILLS);
}

#[tokio::test]
async fn without_sync_a_power_cut_loses_and_the_loop_finds_it() {
    for survival in [Survival::Nothing, Survival::Prefix] {
        if is_skipped() {
            return;
        }
        let report = run(Loss::PowerCut(Some(survival)), Sync::Off, 3).await;
        assert!(report.meets(Expectation::Loss) && !report.meets(Expectation::Sound));
        assert!(report.forgotten().bytes > 0);
    }
}

#[tokio::test]
async fn without_sync_a_killed_process_alone_loses_nothing() {
    let report = run(Loss::None, Sync::Off, 4).await;
    assert!(report.meets(Expectation::Sound) && !report.meets(Expectation::Loss));
}
