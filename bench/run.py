#!/usr/bin/python3
"""Measures every published figure, and writes docs/bench/results.md and the README's tables.

Without arguments it runs the published sections. Each replaces its part of the page when it
finishes. The other sections run when they are named, and their page is in build/bench. With --quick
it is in build/bench/quick, and with --rows in build/bench/rows. The raw figures go to results.json
there. The section `size` also stores each row and side in build/bench/size, and its page shows all
that are stored there for the same sizes. METASTORE names the binary (build/release/metaStore).
"""

import argparse
import json
import os
import platform
import re
import resource
import subprocess
import sys
import time
import traceback
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import measure
import parts
from driver import ROOT, servers
from lab import PEERS, Setup
from page import Page
from publish import ResultsPage
from sections import PUBLISHED, SECTIONS

IDLE_CORES = 0.1  # the most that an idle machine uses before a section
FOREIGN_CORES = 0.25  # and during one, when the kernel's threads also work for the servers
IDLE_PATIENCE_S = 15
PLAIN_BUILD = ROOT / "build/release/metaStore"
BUILDS = {PLAIN_BUILD.resolve(): "plain",
          (ROOT / "build/pgo/metaStore").resolve(): "profile-guided"}

Results = dict[str, dict[str, Any]]  # by section
TITLES = {name: section.TITLE for name, section in SECTIONS.items()}
OTHERS = [name for name in SECTIONS if name not in PUBLISHED]
SIZES = {name: size for section in SECTIONS.values()
         for name, size in getattr(section, "SIZES", {}).items()}
ROWS = {row: name for name in ("applications", "memory", "size") for row in SECTIONS[name].ROWS}


def output(*command: object) -> str:
    return subprocess.run(list(map(str, command)), capture_output=True, text=True).stdout.strip()


def describe_cores() -> str:
    return f"{len(os.sched_getaffinity(0))} cores of {measure.cpu_model()}"


def describe_machine(directory: Path) -> str:
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    file_system = output("df", "--output=fstype", directory).split()[-1]
    return (f"{describe_cores()}, {memory:.0f} GB of memory, "
            f"Linux {platform.release().split('-')[0]} and {file_system}")


def describe_peers() -> str:
    versions = {name: re.findall(r"\d+\.\d+\.\d+", output(path, "--version"))[0]
                for name, path in PEERS.items() if path.exists()}
    return ", ".join(f"{name} {version}" for name, version in versions.items())


def describe_source() -> str:
    commit = output("git", "-C", ROOT, "rev-parse", "--short", "HEAD") or "unknown"
    return commit + (", modified" if output("git", "-C", ROOT, "status", "-s", "src") else "")


def describe_build() -> str:
    return BUILDS.get(Path(servers.metastore_binary()).resolve(), "custom")


def wait_for_idle_machine(patience_s: float) -> float:
    """Returns the number of busy cores in the last sample."""
    deadline = time.monotonic() + patience_s
    while True:
        before = measure.machine_busy_seconds()
        time.sleep(0.5)
        busy: float = (measure.machine_busy_seconds() - before) / 0.5
        if busy <= IDLE_CORES or time.monotonic() > deadline:
            return busy


def foreign_seconds() -> float:
    """CPU time of everything but this program and the children that it has waited for."""
    return float(measure.machine_busy_seconds() - sum(os.times()[:4]))


def observe(run: Callable[[], Any], setup: Setup, insist_on_idle: bool) -> dict[str, Any]:
    """Returns the figures of `run` together with the conditions of the measurement."""
    busy = wait_for_idle_machine(0 if setup.quick else IDLE_PATIENCE_S)
    if insist_on_idle and busy > IDLE_CORES:
        raise SystemExit(f"the machine is not idle: {busy:.2f} cores are busy. Stop other work, "
                         "or pass --busy to measure anyway.")
    began, foreign = time.monotonic(), foreign_seconds()
    figures = run()
    seconds = time.monotonic() - began
    return {"figures": figures, "seconds": seconds, "busy_before": busy,
            "busy_during": max(0.0, foreign_seconds() - foreign) / seconds, "quick": setup.quick,
            "date": time.strftime("%Y-%m-%d"), "source": describe_source(),
            "build": describe_build(), "cores": describe_cores(),
            "machine": describe_machine(setup.directory), "peers": describe_peers()}


def in_parts(name: str) -> bool:
    return hasattr(SECTIONS[name], "parts")


def parts_directory(name: str, setup: Setup) -> Path:
    return ROOT / "build/bench" / ("quick" if setup.quick else "") / name


def stored_parts(name: str, setup: Setup) -> dict[str, Any]:
    every, directory = SECTIONS[name].parts(setup), parts_directory(name, setup)
    if (result := parts.combine(every, directory)) is None:
        raise SystemExit(f"{directory} has no figures for these sizes. Run without --render to "
                         "measure them.")
    if missing := [f"{part.row} ({part.side})" for part in every
                   if not (part.optional or part.path(directory).exists())]:
        print(f"{name}: not measured at these sizes: {', '.join(missing)}")
    return result


def run_section(name: str, setup: Setup, insist_on_idle: bool) -> dict[str, Any]:
    if not in_parts(name):
        return observe(partial(SECTIONS[name].run, setup), setup, insist_on_idle)
    for index, part in enumerate(part for part in SECTIONS[name].parts(setup) if part.selected):
        parts.store(part, observe(part.measure, setup, insist_on_idle and not index),
                    parts_directory(name, setup))
    return stored_parts(name, setup)


def was_idle(result: dict[str, Any]) -> bool:
    return bool(result["busy_before"] <= IDLE_CORES and result["busy_during"] <= FOREIGN_CORES)


def write(name: str, result: dict[str, Any], directory: Path, readme: Path | None) -> None:
    section = Page()
    SECTIONS[name].render(result["figures"], section)
    warning = "quick run" if result["quick"] else "" if was_idle(result) else "not idle"
    page = ResultsPage(directory, {key: TITLES[key] for key in PUBLISHED} if readme else TITLES)
    page.replace(name, section, [
        result["date"], result["source"], result["build"], result["cores"],
        f"{result['seconds']:.0f}", f"{result['busy_before']:.2f}, {result['busy_during']:.2f}",
        warning])
    page.write(f"""The latest run measured a {result['build']} build next to {result['peers']}. The
        servers and the load generator shared {result['machine']}.""", readme)
    print(f"{name}: {result['seconds']:.0f} s, {warning or 'idle'}, in {page.path}", flush=True)


def parse_size(text: str) -> tuple[str, int]:
    name, _, count = text.partition("=")
    if name not in SIZES or not count.isdecimal() or int(count) < 10:
        raise argparse.ArgumentTypeError(f"expected one of {', '.join(SIZES)}, then = and a "
                                         "number from 10 on")
    return name, int(count)


def parse_rows(text: str) -> list[str]:
    rows = text.split(",")
    if unknown := [name for name in rows if name not in ROWS]:
        raise argparse.ArgumentTypeError(f"there is no row {unknown[0]}; choose from "
                                         f"{', '.join(ROWS)}")
    return rows


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sections", nargs="*", metavar="SECTION",
                        help=f"the default is {', '.join(PUBLISHED)}; these run only when named, "
                             f"and are not published: {', '.join(OTHERS)}")
    parser.add_argument("--quick", action="store_true", help="little data and short loads")
    parser.add_argument("--large", action="store_true", help="for modules, shards and vectors")
    parser.add_argument("--size", type=parse_size, action="append", default=[], metavar="NAME=N",
                        help=f"instead of {', '.join(f'{n}={size}' for n, size in SIZES.items())}")
    parser.add_argument("--rows", type=parse_rows, default=[], metavar="ROW,...",
                        help="only these rows of the sections applications, memory and size: "
                             f"{', '.join(ROWS)}")
    parser.add_argument("--side", choices=list(SECTIONS["size"].SIDES), default="",
                        help="only this server, for --rows of the section size")
    parser.add_argument("--publish", action="store_true", help="write even a quick run to docs/")
    parser.add_argument("--render", action="store_true", help="publish the stored figures again")
    parser.add_argument("--busy", action="store_true", help="start even if the machine is busy")
    parser.add_argument("--dir", type=Path, default=ROOT / "build", help="where data is stored")
    options = parser.parse_args()
    if unknown := [name for name in options.sections if name not in SECTIONS]:
        parser.error(f"there is no section {unknown[0]}; choose from {', '.join(SECTIONS)}")
    if options.side and {ROWS[row] for row in options.rows} != {"size"}:
        parser.error("--side needs --rows with rows of the section size")
    if options.rows:
        sections = list(dict.fromkeys(ROWS[row] for row in options.rows))
        if options.publish or set(options.sections) - set(sections):
            parser.error("--rows measures a part of a section, and cannot be combined with "
                         "--publish or other sections")
        options.sections = sections
    return options


def main() -> int:
    options = parse_options()
    servers.end_on_signals()
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    os.environ["REDIS_SERVER"] = str(PEERS["Redis"])
    os.environ.setdefault("METASTORE", str(PLAIN_BUILD))
    if not (options.render or os.access(binary := servers.metastore_binary(), os.X_OK)):
        raise SystemExit(f"{binary} is missing. Run `make bench`, or name a binary in METASTORE.")
    setup = Setup(options.quick, options.dir.resolve(), options.large, dict(options.size),
                  options.rows, options.side)
    trial = "rows" if options.rows else "quick" if options.quick else ""
    store = ROOT / "build/bench" / trial / "results.json"
    store.parent.mkdir(parents=True, exist_ok=True)
    results: Results = json.loads(store.read_text()) if store.exists() else {}
    # Figures without "cores" are from an older benchmark, in another format.
    results = {name: result for name, result in results.items() if "cores" in result}
    if options.render:
        results |= {name: stored_parts(name, setup) for name in options.sections if in_parts(name)}
    if options.render and (missing := set(options.sections) - set(results)):
        raise SystemExit(f"{store} has no figures for {', '.join(sorted(missing))}. Run without "
                         "--render to measure them.")
    failed = []
    for index, name in enumerate(options.sections or (results if options.render else PUBLISHED)):
        try:
            if not options.render:
                # Later sections only record other work, so that a long run is not given up.
                insist_on_idle = not (index or options.busy or trial)
                results[name] = run_section(name, setup, insist_on_idle)
                store.write_text(json.dumps(results, indent=1))
            if name in PUBLISHED and (options.publish or not trial):
                write(name, results[name], ROOT / "docs/bench", ROOT / "README.md")
            else:
                write(name, results[name], store.parent, None)
        except Exception:
            traceback.print_exc()
            failed.append(name)
    if failed:
        print(f"failed, and left as they were on the page: {' '.join(failed)}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
