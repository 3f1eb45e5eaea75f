//! `kubectl cmq`, run by the user who is on call.

use std::path::{self, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use crate::failure::Result;
use crate::scene::Scene;
use crate::{check, command, wait};

pub(crate) const AS_USER: &str = "--as=on-call";

/// `cmq`, installed as a plugin for kubectl.
pub(crate) struct Plugin {
    directory: PathBuf,
    namespace: String,
}

impl Plugin {
    pub(crate) fn install(scene: &Scene<'_>) -> Result<Self> {
        let program = env::current_exe()?.with_file_name("cmq");
        check::that(program.exists(), format!("{} is missing: cargo build -p cmq-cli", program.display()))?;
        let directory = path::absolute(scene.flags.artefacts.join("plugins"))?;
        let link = directory.join("kubectl-cmq");
        fs::create_dir_all(&directory)?;
        _ = fs::remove_file(&link);
        std::os::unix::fs::symlink(program, link)?;
        Ok(Self { directory, namespace: scene.kubectl.namespace().into() })
    }

    /// Gives the user the chart's on-call role, and waits until it opens this Broker.
    pub(crate) fn authorize(&self, scene: &Scene<'_>, broker: &str) -> Result<()> {
        scene.kubectl.run(&[
            "create",
            "rolebinding",
            "on-call",
            "--clusterrole=cmq-on-call",
            "--user=on-call",
        ])?;
        wait::until("the role is in effect", 30, || self.run(&["status", "--broker", broker]), |_| true)
            .map(drop)
    }

    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let path = format!("{}:{}", self.directory.display(), env::var("PATH").unwrap_or_default());
        let mut command = Command::new("kubectl");
        command
            .env("PATH", path)
            .arg("cmq")
            .args(arguments)
            .args([AS_USER, "-n", &self.namespace])
            .stdin(Stdio::null());
        command
    }

    pub(crate) fn run(&self, arguments: &[&str]) -> Result<String> {
        command::output_of(&mut self.command(arguments), None)
    }
}
