#!/usr/bin/env python3
"""Bundles the web UI into OUTPUT/files, and writes OUTPUT/embedded.h for CShims/CWebUI to include."""

import gzip
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

APP: Path = Path(__file__).resolve().parent
MODULES: str = "/usr/share/nodejs"
LIBRARIES: list[str] = ["node-preact", "node-xterm", "node-chart.js", "libjs-codemirror"]


def bundle(files: Path, metafile: Path) -> None:
    """Runs esbuild, then writes the document that loads its output."""
    command = [
        "esbuild", "main.tsx", "--bundle", "--minify", "--splitting", "--format=esm", "--target=es2020",
        "--log-level=warning", "--legal-comments=none", "--entry-names=[name]-[hash]", "--chunk-names=[name]-[hash]",
        f"--alias:preact={MODULES}/preact/src/preact.js", f"--outdir={files}/assets", f"--metafile={metafile}",
    ]  # fmt: skip
    subprocess.run(command, cwd=APP, env=os.environ | {"NODE_PATH": MODULES}, check=True)
    outputs = json.loads(metafile.read_text())["outputs"]
    script, entry = next((path, output) for path, output in outputs.items() if output.get("entryPoint") == "main.tsx")
    shared = [Path(each["path"]).name for each in entry["imports"] if each["kind"] == "import-statement"]
    head = [
        f'<link rel="stylesheet" href="/ui/assets/{Path(entry["cssBundle"]).name}">',
        *(f'<link rel="modulepreload" href="/ui/assets/{name}">' for name in shared),
        f'<script type="module" src="/ui/assets/{Path(script).name}"></script>',
    ]
    (files / "index.html").write_text((APP / "index.html").read_text().replace("<!-- assets -->", "\n".join(head)))
    # The styles of lazily loaded libraries are in the main style sheet too.
    for sheet in (files / "assets").glob("*.css"):
        if sheet.name != Path(entry["cssBundle"]).name:
            sheet.unlink()


def licenses() -> str:
    """The notices of the bundled libraries. Minimal systems drop /usr/share/doc, but keep the copyright files."""
    return "\n".join(f"===== {name} =====\n\n{Path('/usr/share/doc', name, 'copyright').read_text()}" for name in LIBRARIES)


def c_string(data: bytes) -> str:
    """The bytes as a C literal, followed by their count."""
    lines = ("".join(f"\\{byte:o}" for byte in data[at : at + 64]) for at in range(0, len(data), 64))
    return '"' + '"\n"'.join(lines) + f'", {len(data)}'


def main() -> None:
    output = Path(sys.argv[1]).resolve()
    files = output / "files"
    shutil.rmtree(files, ignore_errors=True)
    files.mkdir(parents=True)
    bundle(files, output / "meta.json")
    (files / "licenses.txt").write_text(licenses())
    rows = []
    for path in sorted(each for each in files.rglob("*") if each.is_file()):
        data = path.read_bytes()
        rows.append(f'{{"{path.relative_to(files)}", {c_string(data)}, {c_string(gzip.compress(data, mtime=0))}}},\n')
    (output / "embedded.h").write_text("".join(rows))


if __name__ == "__main__":
    main()
