"""The steps of `make release-check` and of `make nightly`. Every check is in one of the lists."""

from dataclasses import dataclass
from pathlib import Path

# What a step needs that clones the repository.
COMMITTED = "committed changes"

# What one core does in a minute, roughly. These runs count seeds instead of time.
SIMULATOR_SEEDS_PER_MINUTE = 240
REPLICA_SEEDS_PER_MINUTE = 10
SHARD_SEEDS_PER_MINUTE = 12
PROCEDURES_PER_MINUTE = 8
FIRST = "FIRST=$(shuf -i 1-2000000000 -n 1)"


@dataclass(frozen=True)
class Step:
    name: str
    command: str
    needs: tuple[str, ...] = ()  # programs that make does not install, "root" and COMMITTED
    may_skip: bool = False  # it has checks that do not apply to its build or its release


def target(name: str, *needs: str, may_skip: bool = False) -> Step:
    return Step(name, f"make {name}", needs, may_skip)


def seeds(per_minute: int, seconds: int) -> int:
    return max(1, per_minute * seconds // 60)


def tortures(name: str, seconds: int) -> list[Step]:
    return [Step(f"{name}-{threads}",
                 f"TORTURE_IO_THREADS={threads} make {name} TORTURE_TIME={seconds}")
            for threads in (1, 8)]


def release_steps(seconds: int) -> list[Step]:
    """The checks that have found the most for their time. Each random run gets `seconds`."""
    return [
        Step("ci", ".ci/run", ("micromamba", "npm")),
        target("previous-release-test", "micromamba", "npm"),
        target("upgrade-test", may_skip=True),
        target("round-trip-test", "npm"),
        target("instructions-release-test"),
        Step("sim", f"make sim {FIRST} SEEDS={seeds(SIMULATOR_SEEDS_PER_MINUTE // 2, seconds)} "
                    f"REPLICA_SEEDS={seeds(REPLICA_SEEDS_PER_MINUTE // 2, seconds)}"),
        Step("shard-sim", f"make shard-sim {FIRST} SEEDS={seeds(SHARD_SEEDS_PER_MINUTE, seconds)}"),
        *tortures("torture", seconds),
        target("tsan-short"),
        Step("short-matrix", "make clients-test ARGS='matrix --modes sentinel cluster "
                             "--events kill transfer'", ("npm",)),
        target("deb-test", "root", COMMITTED),
    ]


def nightly_steps(seconds: int) -> list[Step]:
    """All other checks. Quick steps come first, and those for root last."""
    fuzzers = len(list(Path("tests/fuzz").glob("*_fuzzer.cc")))
    return [
        target("workflows-test", "micromamba"),
        target("model"),
        target("manual-test", "micromamba"),
        target("long-test", "micromamba", "npm"),
        target("instructions-test"),
        target("without-test"),
        target("guide-test"),
        target("stand-in-test", "npm"),
        target("ageing-test"),
        target("search-model-test"),
        target("shard-test"),
        target("repair-test"),
        target("configuration-test"),
        target("disk-crossing-test"),
        target("alerts-test"),
        target("browser-test"),
        *tortures("shard-torture", seconds),
        Step("procedures-test",
             f"make procedures-test {FIRST} RUNS={seeds(PROCEDURES_PER_MINUTE, seconds)}",
             ("micromamba",)),
        Step("overload-test", f"make overload-test ARGS='--minutes {seconds / 60}'"),
        Step("fuzz", f"make fuzz FUZZ_SECONDS={max(1, seconds // max(1, fuzzers))}"),
        Step("fuzz-routes", f"make fuzz-routes FUZZ_SECONDS={seconds}"),
        target("asan", may_skip=True),
        target("tsan", may_skip=True),
        target("arm64-test", "micromamba"),
        target("conda-test", "micromamba", COMMITTED),
        target("portable-test", may_skip=True),
        target("macos-check", "micromamba", "pip"),
        target("clients-test", "micromamba", "npm"),
        target("kvrocks-test", "micromamba"),
        target("killed-transactions-test", "npm"),
        target("outage-test", "micromamba", "npm"),
        target("acceptance-test", "npm"),
        target("progress-test", "npm"),
        target("migrate-test", "micromamba", "npm"),
        target("standby-test", "micromamba"),
        target("object-storage-test", "micromamba"),
        target("pgo-test"),
        target("full-caches-test", "root"),
        target("sick-members-test", "root"),
        target("crowds-test", "root"),
        target("damage-crossing-test"),
        target("port-crossing-test"),
        target("strangers-crossing-test"),
        target("shortcuts-test"),
        target("storage-crossing-test"),
        target("package-test", "root", COMMITTED),
        target("platform-test", "root", COMMITTED, may_skip=True),
        target("first-day-test", "root"),
        target("runbook-test", "root"),
        target("deploy-test", "root", "micromamba", "npm"),
        target("containers-test", "root"),
        target("kubernetes-test", "root", "micromamba"),
        target("power-cut-test", "root"),
    ]
