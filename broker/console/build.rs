//! Embeds every file in `src` and `vendor`.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

const FOLDERS: [&str; 2] = ["src", "vendor"];

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    if env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        // A debug build reads the folders at run time, so an edit needs no build. Its embedded files may be stale.
        println!("cargo::rustc-env=CMQ_CONSOLE_SOURCES={}", env::current_dir()?.display());
    } else {
        FOLDERS.iter().for_each(|folder| println!("cargo::rerun-if-changed={folder}"));
    }
    let mut files = Vec::new();
    FOLDERS.iter().try_for_each(|folder| collect(Path::new(folder), &mut files))?;
    files.sort();
    let mut table = String::new();
    for file in files {
        // `include_bytes!` would make Cargo watch the file in debug builds too.
        table += &format!("({file:?}, b\"{}\"),\n", fs::read(&file)?.escape_ascii());
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo sets it"));
    fs::write(out.join("files.rs"), format!("&[{table}]"))
}

fn collect(folder: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        match path.file_name().unwrap_or_default().to_string_lossy() {
            name if name.starts_with('.') || name.ends_with(".d.ts") => {}
            _ if path.is_dir() => collect(&path, files)?,
            _ => files.push(path.clone()),
        }
    }
    Ok(())
}
