//! `cmq-broker restore`, and the backups that there are.

use super::{Brokers, Queues};

impl Brokers {
    /// Puts a backup with one queue into a claim.
    pub(crate) fn keep_backup(&mut self, claim: &str, file: &str, wire_name: &str, messages: u64) {
        let mut queues = Queues::default();
        queues.create(wire_name, messages);
        self.backups.insert(format!("{claim}/{file}"), queues);
    }

    /// Does what the arguments say for a pod; what the program says when it fails.
    pub(crate) fn restore(
        &mut self,
        pod: &str,
        volume: &str,
        claim: &str,
        arguments: &[&str],
    ) -> Result<(), String> {
        let [command, from, to, _shards, if_empty, only_on, more @ ..] = arguments else {
            return Err(format!("{arguments:?} are other arguments than are known here"));
        };
        assert_eq!((*command, *to, *if_empty), ("restore", "--data-dir=/data", "--if-empty"));
        assert!(
            more.iter().all(|flag| flag.starts_with("--decrypt-with=")
                || ["--keep-expired", "--drop-expired"].contains(flag)),
            "{more:?}"
        );
        // A broker that started on a volume left files there, also if it joined no cluster.
        if *only_on != format!("--only-on={pod}") || self.volumes.contains_key(volume) {
            return Ok(());
        }
        let file = from.strip_prefix("--from=/backup/").expect("backups are mounted there");
        let queues = self.backups.get(&format!("{claim}/{file}")).cloned();
        let queues = queues.ok_or_else(|| format!("cannot open the backup: /backup/{file}: not found"))?;
        self.volume(volume);
        self.found(volume, queues);
        Ok(())
    }
}
