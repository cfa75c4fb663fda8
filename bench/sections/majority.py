"""Three nodes next to systems that also reply only after a majority has synced a write."""

import re
import subprocess
from collections.abc import Callable, Mapping
from functools import partial
from statistics import median
from typing import Any

from driver import TOOLS, Driver, Figures, servers  # first: it puts tests/compat on the path

import etcd
import measure
from applications.drive import CALLERS, KEYS, LIBRARIES, MIXES, Library, Mix, RowFailed
from lab import SYNC_1_MS, THREE, Row, Setup
from page import Page, mean_and_worst, number, versus
from queues import drive as queues
from sections.applications import FIRST_CALLS_S
from sweep.session import Session

TITLE = "Equal durability"
WAITAOF, ETCD = "Redis with WAITAOF", "etcd"
CHOSEN_MIXES = ("get", "hmget", "tracking")
SCRIPTS = ("eval", "evalsha", "fcall")  # They can write, but are not in the category.
LOCKERS = LIBRARIES["redisson"].callers

Ports = Mapping[str, int]  # by side


def application_row(setup: Setup, load: Library | Mix, ports: Ports) -> Row:
    with load.started() as run_round:
        if load.warm_up_s:
            run_round([ports[WAITAOF]], setup.seconds(load.warm_up_s))
            run_round([ports[THREE]], setup.seconds(FIRST_CALLS_S))
        return setup.alternate(ports, lambda port, seconds: run_round([port], seconds))


def queue_row(setup: Setup, library: queues.Library, ports: Ports) -> Row:
    def one_round(port: int, seconds: float) -> Figures:
        with queues.started(library, port) as jobs:
            return jobs.busy(seconds, None)

    return setup.alternate(ports, one_round)


def waitaof_loads(setup: Setup) -> dict[str, dict[str, Callable[[Ports], Row]]]:
    """The installed loads, by kind and name."""
    return {
        "libraries": {library.name: partial(application_row, setup, library)
                      for library in LIBRARIES.values() if library.installed},
        "queues": {library.name: partial(queue_row, setup, library)
                   for library in queues.LIBRARIES.values() if library.installed},
        "mixes": {f"{CALLERS} callers, {MIXES[key].name}":
                  partial(application_row, setup, MIXES[key]) for key in CHOSEN_MIXES}}


def report(name: str, row: Row, peer: str) -> Row:
    theirs, _, ratio = (median(rounds) for rounds in versus(row, peer, THREE))
    print(f"majority: {name}: {peer} {number(theirs)}/s; three nodes {number(ratio)}", flush=True)
    return row


def versus_waitaof(setup: Setup) -> dict[str, dict[str, Row]]:
    rows: dict[str, dict[str, Row]] = {}
    with setup.lab() as lab:
        redis, three = lab.replicated(SYNC_1_MS), lab.cluster("three", 3, wrapper=SYNC_1_MS)
        category = Session(redis.port).ask("COMMAND|LIST FILTERBY ACLCAT write")
        writes = [*SCRIPTS, *(name.decode().partition("|")[0] for name in category)]
        ports = {WAITAOF: lab.majority_proxy(redis.port, "wait", writes),
                 THREE: lab.majority_proxy(three.port, "pass", writes)}
        for kind, loads in waitaof_loads(setup).items():
            for name, measure_row in loads.items():
                try:
                    rows.setdefault(kind, {})[name] = report(name, measure_row(ports), WAITAOF)
                except (RowFailed, queues.JobsFailed) as error:
                    raise measure.Failed(f"{name}: {error}") from error
                if "cmdstat_waitaof" not in redis.ask("INFO commandstats"):
                    raise measure.Failed(f"{name}: the proxy has not sent WAITAOF")
                for driver in (redis, three):
                    driver.ask("FLUSHALL")
                redis.ask("CONFIG RESETSTAT")
    return rows


def etcd_load(port: int, operation: str, seconds: float) -> Any:
    return measure.run([TOOLS / "etcdload", "-endpoint", f"{servers.HOST}:{port}", "-op", operation,
                        "-clients", CALLERS, "-conns", 1, "-keys", KEYS, "-seconds", seconds],
                       measure.LOAD_TIMEOUT_S)


def lock_cycles(port: int, seconds: float, *options: str) -> Figures:
    return {"rps": measure.run([TOOLS / "lockload", "-endpoint", f"{servers.HOST}:{port}",
                                "-clients", LOCKERS, "-seconds", seconds, *options],
                               measure.LOAD_TIMEOUT_S)}


def etcd_rows(setup: Setup, members: list[Any], three: Driver) -> dict[str, Row]:
    def row(name: str, theirs: Callable[[int, float], Figures],
            ours: Callable[[int, float], Figures]) -> tuple[str, Row]:
        def one_round(side: str, seconds: float) -> Figures:
            measure.wait_until_idle([member.pid for member in members])
            if side == ETCD:
                return theirs(etcd.leader(members).port, seconds)
            return ours(three.port, seconds)

        return name, report(name, setup.alternate({ETCD: ETCD, THREE: THREE}, one_round), ETCD)

    etcd_load(etcd.leader(members).port, "fill", 0)
    with MIXES["get"].started() as run_mix:
        return dict([
            row("GET and SET",
                lambda port, seconds: measure.figures(etcd_load(port, "mix", seconds)),
                lambda port, seconds: run_mix([port], seconds)),
            row("Lock cycles", lambda port, seconds: lock_cycles(port, seconds, "-etcd"),
                lock_cycles)])


def versus_etcd(setup: Setup) -> dict[str, Any]:
    if not (etcd.installed() and all((TOOLS / tool).exists() for tool in ("etcdload", "lockload"))):
        print("majority: etcd is left out, because it or its load tools are missing", flush=True)
        return {}
    version = re.findall(r"\d+\.\d+\.\d+", subprocess.getoutput("etcd --version"))[0]
    with setup.lab() as lab, etcd.Servers("bench-", setup.directory) as theirs:
        members = theirs.etcd()
        rows = etcd_rows(setup, members, lab.cluster("three", 3))
        for member in members:
            theirs.kill(member)  # An orderly shutdown would only take time.
    return {"version": version, "rows": rows}


def run(setup: Setup) -> dict[str, Any]:
    return {"waitaof": versus_waitaof(setup), "etcd": versus_etcd(setup)}


def ratios_by_row(rows: Mapping[str, Row], peer: str) -> dict[str, float]:
    return {name: median(versus(row, peer, THREE)[-1]) for name, row in rows.items()}


def listed(rows: Mapping[str, Row], peer: str) -> str:
    return ", ".join(f"{name} {number(ratio)}" for name, ratio in ratios_by_row(rows, peer).items())


def render_waitaof(kinds: Mapping[str, Mapping[str, Row]], page: Page) -> None:
    page.heading(WAITAOF)
    page.text("""Redis has two replicas, and all three have `appendfsync always`. Every sync takes
        1 ms. The libraries do not send WAITAOF, so a proxy appends `WAIT 1 0` and `WAITAOF 1 1 0`
        to each batch of requests that has a write, and holds the batch's replies until both are
        answered. Without the WAIT, WAITAOF can take a second. metaStore's leader is reached through
        the same proxy, which appends nothing. The proxy shares the cores with the servers, which
        brings a ratio closer to 1. The loads are from the sections on applications and job queues,
        and Redisson has only the proxy's address, so it sends no WAIT of its own.""")
    page.table(["Calls or jobs per second", WAITAOF, THREE, "Ratio"],
               [[name, *versus(row, WAITAOF, THREE)]
                for rows in kinds.values() for name, row in rows.items()])
    libraries, jobs = (kinds.get(kind, {}) for kind in ("libraries", "queues"))
    results = [listed(jobs, WAITAOF)]
    if libraries:
        results.insert(0, f"geometric mean of {len(libraries)} libraries "
                          f"{mean_and_worst(ratios_by_row(libraries, WAITAOF))}")
    page.headline("Three nodes / Redis with two replicas and WAITAOF, with syncs of 1 ms",
                  "; ".join(results))


def render_etcd(version: str, rows: Mapping[str, Row], page: Page) -> None:
    page.heading(ETCD)
    page.text(f"""etcd {version} has three members, and clients connect to the leaders. Both systems
        sync to the real disk, because the simulated one does not affect Go programs. In the first
        row, {CALLERS} callers on one connection read {KEYS:,} keys linearizably, and 10% of the
        calls write. In the second, {LOCKERS} clients each take and release a lock of their own,
        with etcd's mutex on one shared connection or with LOCK on a connection each. etcd's Go
        client needs more CPU than our load generators, which lowers its figures. etcd cannot run
        the Redis libraries.""")
    page.table(["Calls or cycles per second", ETCD, THREE, "Ratio"],
               [[name, *versus(row, ETCD, THREE)] for name, row in rows.items()])
    page.headline(f"Three nodes / three members of etcd {version}, on the real disk",
                  listed(rows, ETCD))


def render(figures: dict[str, Any], page: Page) -> None:
    page.text("""Here every system replies to a write only after two of its three servers have
        synced it. Redis still promises less: other clients can read the write earlier, and a
        failover can promote the replica that lacks it.""")
    render_waitaof(figures["waitaof"], page)
    if figures["etcd"]:
        render_etcd(figures["etcd"]["version"], figures["etcd"]["rows"], page)
