//! The encoding of callers, and the bounds of what is recorded.

use cmq_engine::attributes::QueueId;

use crate::recording::caller::{self, Program};
use crate::recording::{CallerName, consumers, trace_id};

#[test]
fn a_hung_job_keeps_its_holder_beside_busy_queues_and_other_jobs() {
    let (table, worker) = (consumers::Consumers::default(), CallerName::new(Some("worker"), None, None));
    for queue in 1..=consumers::ROWS_MAX as u32 {
        table.update(QueueId(queue), worker.clone(), 0, |_| {});
    }
    // Leases that have ended come before it, and those that are deleted at another broker after it.
    for (key, until_ms) in (0..200).map(|key| (key, if key < 100 { 5 } else { 99 })) {
        assert_eq!(table.update(QueueId(0), worker.clone(), 10, |row| row.receive(key, until_ms)), worker);
    }
    assert_eq!(table.rows(QueueId(0))[0].1.held(10).next(), Some(100));
}

#[test]
fn only_a_well_formed_trace_id_is_kept() {
    let header = "Self=1-x;Root=1-5759e988-bd862e3fe1be46a994272793;Sampled=1";
    assert_eq!(trace_id(&[], Some(header)), "5759e988bd862e3fe1be46a994272793");
    for wrong in ["Root=1-57", &header.replace("bd", "é"), ""] {
        assert_eq!(trace_id(&[], Some(wrong)), "");
    }
}

#[test]
fn a_program_follows_the_caller_of_release_0_3_and_stays_out_of_traces() {
    let (address, agent) = ([10, 0, 0, 7].into(), "é".repeat(500));
    let program = Program { key_id: Some("key"), user_agent: Some(&agent) };
    let whole = CallerName::of_program(Some("web"), None, address, program);
    assert_eq!((whole.program().key_id, whole.program().user_agent), (Some("key"), Some(&agent[..128])));
    let plain = CallerName::new(Some("web"), None, Some(address));
    assert_eq!(whole.traced_bytes().len(), plain.bytes().len() + 12);
    assert_eq!(
        [whole.bytes(), whole.traced_bytes()].map(caller::shown),
        [(); 2].map(|()| caller::shown(plain.bytes()))
    );
    assert_eq!((plain.program().user_agent, plain.traced_bytes()), (None, plain.bytes()));
}
