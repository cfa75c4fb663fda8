"""Everything that must pass before a release. Quick steps come first, and those for root last."""

from dataclasses import dataclass
from pathlib import Path

# Patterns of file names, in which * also matches a slash.
CODE = ("Makefile", "Procfile", ".ci/*", ".clang-*", ".flake8", *(f"{folder}/*" for folder in (
    "src", "tests", "mk", "tools", "bench", "conf", "examples", "deploy", "debian", "packaging")))

# What a step needs that clones the repository.
COMMITTED = "committed changes"

# What one core does in a minute, roughly. These runs count seeds instead of time.
SIMULATOR_SEEDS_PER_MINUTE = 240
REPLICA_SEEDS_PER_MINUTE = 10
SHARD_SEEDS_PER_MINUTE = 12
PROCEDURES_PER_MINUTE = 8


@dataclass(frozen=True)
class Step:
    name: str
    command: str
    needs: tuple[str, ...] = ()  # programs that make does not install, "root" and COMMITTED
    inputs: tuple[str, ...] = CODE
    may_skip: bool = False  # it has checks that do not apply to its build or its release


def target(name: str, *needs: str, pages: tuple[str, ...] = (), may_skip: bool = False) -> Step:
    return Step(name, f"make {name}", needs, CODE + pages, may_skip)


def random_steps(minutes: int) -> list[Step]:
    """Each of these ten gets a tenth of the budget."""
    seconds = 6 * minutes
    fuzzers = len(list(Path("tests/fuzz").glob("*_fuzzer.cc")))
    first = "FIRST=$(shuf -i 1-2000000000 -n 1)"

    def count(per_minute: int) -> int:
        return max(1, per_minute * seconds // 60)

    return [
        Step("sim", f"make sim {first} SEEDS={count(SIMULATOR_SEEDS_PER_MINUTE // 2)} "
                    f"REPLICA_SEEDS={count(REPLICA_SEEDS_PER_MINUTE // 2)}"),
        Step("shard-sim", f"make shard-sim {first} SEEDS={count(SHARD_SEEDS_PER_MINUTE)}"),
        *(Step(f"{name}-{threads}",
               f"TORTURE_IO_THREADS={threads} make {name} TORTURE_TIME={seconds}")
          for name in ("torture", "shard-torture") for threads in (1, 8)),
        Step("procedures-test", f"make procedures-test {first} RUNS={count(PROCEDURES_PER_MINUTE)}",
             ("micromamba",)),
        Step("overload-test", f"make overload-test ARGS='--minutes {minutes / 10}'"),
        Step("fuzz", f"make fuzz FUZZ_SECONDS={max(1, seconds // max(1, fuzzers))}"),
        Step("fuzz-routes", f"make fuzz-routes FUZZ_SECONDS={seconds}"),
    ]


def steps(minutes: int) -> list[Step]:
    return [
        Step("workflows-test", "make workflows-test", ("micromamba",), (".github/*", "mk/lint.mk")),
        Step("model", "make model", (), ("tests/model/*", "mk/model.mk")),
        Step("ci", ".ci/run", ("micromamba", "npm")),
        target("manual-test", "micromamba", pages=("*.md", "docs/*")),
        target("long-test", "micromamba", "npm"),
        target("instructions-test"),
        target("without-test"),
        target("ageing-test"),
        target("shard-test"),
        target("repair-test"),
        target("alerts-test"),
        target("browser-test"),
        *random_steps(minutes),
        target("asan", may_skip=True),
        target("tsan", may_skip=True),
        target("upgrade-test", may_skip=True),
        target("arm64-test", "micromamba"),
        target("clients-test", "micromamba", "npm"),
        target("kvrocks-test", "micromamba"),
        target("killed-transactions-test", "npm"),
        target("outage-test", "micromamba", "npm"),
        target("acceptance-test", "npm"),
        target("progress-test", "npm"),
        target("migrate-test", "micromamba", "npm"),
        target("object-storage-test", "micromamba", pages=("docs/operating/backup.md",)),
        target("pgo-test"),
        target("full-caches-test", "root"),
        target("sick-members-test", "root"),
        target("package-test", "root", COMMITTED),
        target("platform-test", "root", COMMITTED, may_skip=True),
        target("first-day-test", "root", pages=("docs/operating/first-day.md",)),
        target("runbook-test", "root",
               pages=("docs/operating/first-day.md", "docs/operating/runbook.md",
                      "docs/operating/upgrading.md")),
        target("deploy-test", "root", "micromamba", "npm", pages=("docs/operating/kubernetes.md",)),
        target("containers-test", "root", pages=("README.md",)),
        target("kubernetes-test", "root", "micromamba"),
        target("power-cut-test", "root"),
    ]
