"""Loads this Python, its boto3 and its CMQ SDK onto the nodes of a cluster that can pull no image.

Usage: load_image.py IMAGE CMD...; the command is called as `CMD IMAGE BINARY PATH=FILE...`.
"""

import subprocess
import sys
import sysconfig
import tempfile
from collections.abc import Iterator
from pathlib import Path
from zipfile import ZipFile

STDLIB = Path(sysconfig.get_path("stdlib"))
PACKAGES = Path(sysconfig.get_path("purelib"))
LIB = f"/usr/local/lib/{STDLIB.name}"


def modules() -> Iterator[tuple[Path, Path]]:
    """What Python can import from a zip file, with its name there."""
    tops = [top for top in STDLIB.iterdir() if top.name not in ("site-packages", "test")]
    tops += [PACKAGES / name for name in ("boto3", "dateutil", "jmespath", "s3transfer", "six.py", "urllib3")]
    tops += [PACKAGES / name for name in ("cmq", "mailcap")]
    # Only older versions of dateutil bring six.
    for top in filter(Path.exists, tops):
        for file in [top] if top.suffix == ".py" else top.rglob("*.py"):
            yield file, file.relative_to(top.parent)


def files() -> Iterator[str]:
    """What must be a real file. Python finds its prefix by os.py, and botocore its data beside its code."""
    data = ("data/*.json*", "data/sqs/*/*", "data/sns/*/*", "data/sts/*/*")
    for root, patterns in (
        (STDLIB, ["os.py", "lib-dynload/*.so"]),
        (PACKAGES, [f"botocore/{pattern}" for pattern in ("**/*.py", "*.pem", *data)]),
    ):
        for pattern in patterns:
            yield from (f"{LIB}/{file.relative_to(root)}={file}" for file in root.glob(pattern))


def main(image: str, *load: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        archive = Path(folder, "modules.zip")
        with ZipFile(archive, "w", strict_timestamps=False) as zipped:
            for file, name in modules():
                zipped.write(file, name)
        archive.chmod(0o644)
        subprocess.run([*load, image, sys.executable, f"{LIB.replace('.', '')}.zip={archive}", *files()], check=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
