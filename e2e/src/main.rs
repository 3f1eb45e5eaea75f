//! Tests of the chart, the operator and brokers on the cluster of `KUBECONFIG`, as `e2e/run` starts them.
//!
//! Everything is done as a user would do it: by `kubectl`, by `helm` and the real chart, with load by an unmodified SDK.

mod areas;
mod artefacts;
mod check;
mod command;
mod credentials;
mod failure;
mod flags;
mod inventory;
mod kubectl;
mod load;
mod manual;
mod plugin;
mod program;
mod release;
mod scene;
mod sdk;
mod wait;
mod wire;

use std::panic::resume_unwind;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;
use std::{iter, thread};

use clap::Parser;

use areas::{AREAS, Area};
use failure::{Failure, Result};
use flags::Flags;
use inventory::Inventory;
use release::Release;
use scene::Scene;

/// Areas that share the cluster at once. They mostly wait; more would lengthen the gaps that they measure on two cores.
const SIDE_BY_SIDE: usize = 2;

fn main() -> ExitCode {
    let flags = Flags::parse();
    if flags.list {
        for area in AREAS {
            println!("{:<18} {} {}", area.name, if area.core { "core" } else { "    " }, area.what);
        }
        return ExitCode::SUCCESS;
    }
    match run(&flags) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("e2e: {failure}");
            ExitCode::FAILURE
        }
    }
}

/// Installs, runs the areas, uninstalls, and compares what is left with what was there. The first failure ends it; then all
/// is left as it is, for somebody to look at, and described in the folder of artefacts.
fn run(flags: &Flags) -> Result<()> {
    let chosen = chosen(flags)?;
    let before = Inventory::take()?;
    let release = Release::new(flags);
    release.install().inspect_err(|_| artefacts::keep(flags, "install"))?;
    let (sharing, alone): (Vec<_>, Vec<_>) = chosen.into_iter().partition(|area| area.shares);
    let mut summary = run_areas(flags, &release, &sharing, SIDE_BY_SIDE)?;
    summary.extend(run_areas(flags, &release, &alone, 1)?);
    println!("::: uninstall: what is left is what was there before, except for what is kept on purpose");
    if let Err(failure) = areas::uninstall::run(&release, &before) {
        artefacts::keep(flags, "uninstall");
        return Err(Failure::new(format!("uninstall: {failure}")));
    }
    println!(":::\n{}\nuninstall          ok", summary.join("\n"));
    Ok(())
}

/// Runs areas, so many at once; a line of the summary for each. After a failure no other one begins.
fn run_areas(flags: &Flags, release: &Release<'_>, areas: &[&Area], at_once: usize) -> Result<Vec<String>> {
    let next = AtomicUsize::new(0);
    let work = || -> Result<Vec<String>> {
        iter::from_fn(|| areas.get(next.fetch_add(1, Ordering::Relaxed)))
            .map(|area| {
                run_area(flags, release, area).inspect_err(|_| next.store(areas.len(), Ordering::Relaxed))
            })
            .collect()
    };
    thread::scope(|scope| {
        let workers = Vec::from_iter((0..at_once).map(|_| scope.spawn(work)));
        let ended =
            workers.into_iter().map(|worker| worker.join().unwrap_or_else(|panic| resume_unwind(panic)));
        Ok(ended.collect::<Result<Vec<_>>>()?.concat())
    })
}

fn run_area(flags: &Flags, release: &Release<'_>, area: &Area) -> Result<String> {
    println!("::: {}: {}", area.name, area.what);
    check::AREA.set(area.name);
    let started = Instant::now();
    let outcome = Scene::open(flags, release, area.name).and_then(|scene| {
        (area.run)(&scene)?;
        scene.close()
    });
    match outcome {
        Ok(None) => Ok(format!("{:<18} ok      {:>4} s", area.name, started.elapsed().as_secs())),
        Ok(Some(remark)) => Ok(format!("{:<18} NOT run: {remark}", area.name)),
        Err(failure) => {
            artefacts::keep(flags, area.name);
            Err(Failure::new(format!("{}: {failure}", area.name)))
        }
    }
}

fn chosen(flags: &Flags) -> Result<Vec<&'static Area>> {
    if flags.areas.is_empty() {
        return Ok(AREAS.iter().filter(|area| area.core || !flags.core).collect());
    }
    flags
        .areas
        .iter()
        .map(|name| {
            AREAS
                .iter()
                .find(|area| area.name == name)
                .ok_or_else(|| Failure::new(format!("no area {name}; --list names them")))
        })
        .collect()
}
