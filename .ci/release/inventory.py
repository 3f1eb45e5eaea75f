#!/usr/bin/env python3
"""Writes a CycloneDX SBOM and the licence texts of everything that is linked into the given packages."""

import argparse
import json
import re
import subprocess
from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CONSOLE = ROOT / "broker/console"
LICENSE_FILE = re.compile(r"(licen[cs]e|copying|copyright|notice)(?!.*\.rs$)", re.IGNORECASE)


@dataclass
class Component:
    ecosystem: str
    name: str
    version: str
    license: str
    # None for this project's own crates.
    sources: Path | None
    authors: list[str] = field(default_factory=list)
    dependencies: set[str] = field(default_factory=set)

    @property
    def purl(self) -> str:
        return f"pkg:{self.ecosystem}/{self.name}@{self.version.replace('+', '%2B')}"


def cargo(*arguments: str) -> str:
    return subprocess.check_output(["cargo", *arguments, "--locked"], cwd=ROOT, text=True)


def linked_crates(packages: list[str]) -> list[Component]:
    metadata = json.loads(cargo("metadata", "--format-version=1", "--filter-platform=host-tuple"))
    known = {
        (crate["name"], f"v{crate['version']}"): Component(
            "cargo" if crate["source"] else "generic",
            crate["name"],
            crate["version"],
            crate["license"].replace(" / ", "/").replace("/", " OR "),
            Path(crate["manifest_path"]).parent if crate["source"] else None,
            crate["authors"],
        )
        for crate in metadata["packages"]
    }
    # The graph of `cargo metadata` has the features of all tests. `cargo tree` resolves them as a build does.
    tree = cargo("tree", "--edges=normal,no-proc-macro", "--prefix=depth", *(f"--package={name}" for name in packages))
    linked: dict[str, Component] = {}
    ancestors: list[Component] = []
    for depth, name, version in re.findall(r"^(\d+)(\S+) (\S+)", tree, re.MULTILINE):
        crate = known[name, version]
        del ancestors[int(depth) :]
        if ancestors:
            ancestors[-1].dependencies.add(crate.purl)
        ancestors.append(crate)
        linked[crate.purl] = crate
    return list(linked.values())


def vendored_scripts() -> list[Component]:
    locked = json.loads((CONSOLE / "package-lock.json").read_text())["packages"]
    folders = [folder for folder in (CONSOLE / "vendor").iterdir() if folder.is_dir()]
    entries = {folder: locked[f"node_modules/{folder.name}"] for folder in folders}
    return [Component("npm", path.name, entry["version"], entry["license"], path) for path, entry in entries.items()]


def sbom(components: list[Component], packages: list[str]) -> dict[str, object]:
    programs = [component for component in components if component.name in packages]
    release = {"type": "application", "bom-ref": "cmq", "name": "cmq", "version": programs[0].version}
    return {
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {"component": release},
        "components": [
            {
                "type": "application" if component in programs else "library",
                "bom-ref": component.purl,
                "purl": component.purl,
                "name": component.name,
                "version": component.version,
                "licenses": [{"expression": component.license}],
            }
            for component in components
        ],
        "dependencies": [
            {"ref": "cmq", "dependsOn": [program.purl for program in programs]},
            *({"ref": component.purl, "dependsOn": sorted(component.dependencies)} for component in components),
        ],
    }


def licenses(components: list[Component]) -> str:
    """Each distinct text once, under the components that ship it. Subfolders count: some crates bundle C libraries."""
    users: dict[str, set[str]] = defaultdict(set)
    for component in components:
        if component.sources is None:
            continue
        files = sorted(path for path in component.sources.rglob("*") if LICENSE_FILE.match(path.name))
        texts = [file.read_text("utf-8", errors="replace").strip() for file in files if file.is_file()]
        authors = ", ".join(component.authors) or "not named"
        for text in texts or [f"The package has no licence file; see https://spdx.org/licenses/. Authors: {authors}"]:
            users[text].add(f"{component.name} {component.version} ({component.license})")
    return "\n".join("\n".join(["=" * 80, *sorted(names), "-" * 80, text, ""]) for text, names in users.items())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sbom", type=Path, required=True)
    parser.add_argument("--licenses", type=Path, required=True)
    parser.add_argument("packages", nargs="+")
    arguments = parser.parse_args()
    crates, scripts = linked_crates(arguments.packages), vendored_scripts()
    console = next(crate for crate in crates if crate.name == "cmq-console")
    console.dependencies.update(script.purl for script in scripts)
    components = sorted(crates + scripts, key=lambda component: component.purl)
    arguments.sbom.write_text(json.dumps(sbom(components, arguments.packages), indent=2) + "\n")
    arguments.licenses.write_text(licenses(components), "utf-8")


if __name__ == "__main__":
    main()
