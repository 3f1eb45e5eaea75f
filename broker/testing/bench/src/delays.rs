//! The latency of a network volume and of a network between zones, for unmodified servers of any make.
//!
//! A preloaded library delays each sync, and sends connections between servers through a proxy that delays their bytes.
//! Unlike dm-delay and netem, that needs neither privileges nor kernel modules.

mod proxy;
mod volume;

pub(crate) use volume::Volume;

use std::os::unix::fs::FileExt;
use std::path::{self, Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use cmq_harness::error::{Error, Result};
use cmq_harness::process::{Ports, Program};

use crate::contender::MESSAGE_BYTES;
use crate::stats::Latencies;
use crate::tool;
use proxy::Proxies;

const PROBE_TIME: Duration = Duration::from_millis(500);

/// What is added to syncs and to traffic between servers; by default nothing. It must outlive the servers.
#[derive(Default)]
pub(crate) struct Delays {
    sync: Duration,
    library: Option<PathBuf>,
    proxies: Option<Proxies>,
}

impl Delays {
    /// Compiles the library into `dir`, unless nothing is added.
    pub(crate) fn new(dir: &Path, volume: Volume, round_trip: Duration) -> Result<Self> {
        if volume == Volume::default() && round_trip.is_zero() {
            return Ok(Self::default());
        }
        let proxies = (!round_trip.is_zero()).then(|| Proxies::new(round_trip / 2)).transpose();
        let proxies = proxies.map_err(Error::io("cannot start the thread of the proxies"))?;
        Ok(Self { sync: volume.delay, library: Some(compile(dir, volume, Duration::ZERO)?), proxies })
    }

    /// Delays only the reads of files.
    pub(crate) fn of_reads(dir: &Path, read: Duration) -> Result<Self> {
        Ok(Self { library: Some(compile(dir, Volume::default(), read)?), ..Self::default() })
    }

    /// The variables for servers that reach each other at the peer ports of `cluster`.
    pub(crate) fn environment(&self, cluster: &[Ports]) -> Result<Vec<(String, String)>> {
        let preload = |library: &PathBuf| ("LD_PRELOAD".to_owned(), library.display().to_string());
        let mut variables: Vec<_> = self.library.iter().map(preload).collect();
        if let Some(proxies) = &self.proxies {
            for Ports { peer, .. } in cluster {
                let proxy = proxies.add(*peer).map_err(Error::io("cannot start a proxy"))?;
                variables.push((format!("BENCH_PROXY_{}", peer.port()), proxy.port().to_string()));
            }
        }
        Ok(variables)
    }

    /// `program` with the variables of [`Self::environment`].
    pub(crate) fn applied_to(&self, mut program: Program, cluster: &[Ports]) -> Result<Program> {
        program.environment.extend(self.environment(cluster)?);
        Ok(program)
    }

    /// The median time of a delayed sync in `dir`, in milliseconds. The probe overwrites one block, which is the cheapest
    /// durable write, so latencies in this unit flatter no server. It adds the mean delay, and waits for no token.
    pub(crate) fn probe_sync_ms(&self, dir: &Path) -> io::Result<f64> {
        let file = tempfile::tempfile_in(dir)?;
        let (mut times, end) = (Latencies::default(), Instant::now() + PROBE_TIME);
        while times.count() == 0 || Instant::now() < end {
            let started = Instant::now();
            file.write_all_at(&[b'x'; MESSAGE_BYTES], 0)?;
            file.sync_data()?;
            thread::sleep(self.sync);
            times.add(started.elapsed());
        }
        Ok(times.per_mille(500))
    }
}

fn compile(dir: &Path, volume: Volume, read: Duration) -> Result<PathBuf> {
    let failed = || Error::io("cannot write the library that delays syncs");
    let source = path::absolute(dir.join("preload.c")).map_err(failed())?;
    fs::write(&source, include_str!("delays/preload.c")).map_err(failed())?;
    let library = source.with_extension("so");
    let times = volume.macros().into_iter().chain([("READ_DELAY", read)]);
    let macros = times.map(|(name, time)| format!("-D{name}_NS={}", time.as_nanos()));
    tool::run(
        Command::new("cc")
            .args(macros)
            .args(["-O2", "-shared", "-fPIC", "-o"])
            .args([&library, &source])
            .arg("-lm"),
    )?;
    Ok(library)
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use super::*;

    const DELAY: Duration = Duration::from_millis(300);

    #[test]
    fn both_kinds_of_sync_are_delayed_and_keep_their_errors() {
        let dir = tempfile::tempdir().unwrap();
        let volume = Volume { delay: DELAY, ..Volume::default() };
        let variables = Delays::new(dir.path(), volume, Duration::ZERO).unwrap().environment(&[]).unwrap();
        let sync = |flag, path| tool::run(Command::new("sync").arg(flag).arg(path).envs(variables.clone()));
        for flag in ["--", "--data"] {
            let started = Instant::now();
            sync(flag, dir.path()).unwrap();
            assert!(started.elapsed() >= DELAY, "{flag}");
            assert!(sync(flag, Path::new("/dev/null")).is_err(), "{flag}");
        }
    }

    #[test]
    fn scattered_syncs_wait_for_tokens_and_keep_their_errors() {
        let dir = tempfile::tempdir().unwrap();
        let time = Duration::from_millis(1);
        let volume = Volume { delay: time, scatter: time, iops: Some(20) };
        let variables = Delays::new(dir.path(), volume, Duration::ZERO).unwrap().environment(&[]).unwrap();
        let sync = |paths: &[&Path]| tool::run(Command::new("sync").args(paths).envs(variables.clone()));
        let started = Instant::now();
        // The full bucket serves two at once. A busy machine can only add to the time of the others.
        sync(&[dir.path(); 8]).unwrap();
        assert!(started.elapsed() >= 6 * volume.token_interval());
        assert!(sync(&[Path::new("/dev/null")]).is_err());
    }

    #[test]
    fn an_echo_between_peers_takes_a_round_trip() {
        let dir = tempfile::tempdir().unwrap();
        let delays = Delays::new(dir.path(), Volume::default(), DELAY).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let peer = listener.local_addr().unwrap();
        let mut echo = Command::new("bash")
            .args(["-c", &format!("exec 3<>/dev/tcp/127.0.0.1/{}; head -c 4 <&3 >&3", peer.port())])
            .envs(delays.environment(&[Ports { peer, ..Ports::ANY }]).unwrap())
            .spawn()
            .unwrap();
        let (mut stream, _) = listener.accept().unwrap();
        let (started, mut echoed) = (Instant::now(), String::new());
        stream.write_all(b"ping").unwrap();
        stream.read_to_string(&mut echoed).unwrap();
        assert!(started.elapsed() >= DELAY);
        assert_eq!(echoed, "ping");
        assert!(echo.wait().unwrap().success());
    }
}
