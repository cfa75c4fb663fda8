"""Every feature through every interface, at a small and a large size."""

from collections.abc import Callable, Iterator, Mapping
from statistics import median
from typing import Any

from driver import Driver, Figures, waiting
from interfaces import calls, subcommands
from interfaces.jobs import FEATURES, Feature, Inputs
from lab import ONE, REDIS, Setup
from page import Page, mean_and_worst, ratios

TITLE = "Every feature at two sizes"
SIZES = {"seed": 2027}
SMALL = 100
KEYS = (10_000, 200_000)
ROUND_S = 0.08

Times = dict[tuple[str, str], dict[str, list[float]]]  # by job and interface, and then by server
Job = Callable[[Any, Inputs, float], Figures]


def indexed(job: Job) -> Job:
    """A node builds the index by itself only after some seconds of such calls."""
    def run_indexed(node: Any, inputs: Inputs, seconds: float) -> Figures:
        driver = Driver([node])
        driver.ask("CONFIG SET key-index yes")
        waiting.until(lambda: driver.info("key_index_state") == "ready")
        return job(node, inputs, seconds)

    return run_indexed


def jobs_of(feature: Feature) -> Iterator[tuple[str, str, Job]]:
    """A pipeline runs each call by itself, and the other interfaces run them in turn."""
    def job(interface: str, texts: list[str]) -> Job:
        return lambda node, *rest: calls.time_calls(node, interface, texts, *rest)

    def route(text: str) -> Job:
        return lambda node, *rest: calls.time_route(node, text, *rest)

    for text in feature.calls:
        yield f"{feature.name}: `{text}`", "pipeline", job("pipeline", [text])
    for interface in list(calls.INTERFACES)[1:]:
        if interface not in feature.without:
            yield feature.name, interface, job(interface, feature.calls)
    for text in calls.ROUTES if feature is FEATURES[0] else []:
        yield f"`{text}`", "HTTP", route(text)
    for text in calls.ROUTES if feature is FEATURES[0] else []:
        if "prefix=" in text:
            yield f"`{text}`, with the key index", "HTTP", indexed(route(text))


def time_feature(setup: Setup, feature: Feature, size: int, seed: int) -> Times:
    times: Times = {}
    with setup.lab() as lab:
        drivers = {ONE: lab.cluster("one", 1)}
        if feature.is_in_redis:
            drivers[REDIS] = lab.peer(REDIS)
        inputs = {name: Inputs(seed, size) for name in drivers}
        for name, driver in drivers.items():
            calls.fill(driver.port, feature, inputs[name], size)
        for title, interface, job in jobs_of(feature):
            sides = [ONE] if interface == "HTTP" else list(drivers)
            rounds = times[title, interface] = {name: [] for name in sides}
            for name in sides * setup.round_count:
                figures = job(drivers[name].leader, inputs[name], setup.seconds(ROUND_S))
                rounds[name].append(figures["us"])
    return times


def time_subcommands(setup: Setup, keys: int, seed: int) -> Times:
    with setup.lab() as lab:
        ours, theirs = subcommands.run(lab, seed, keys)
    return {(f"`metaStore {name}`", "subcommand"): {
        side: [1e6 * seconds[name] / (1 if name in subcommands.CONSTANT else keys)]
        for side, seconds in {ONE: ours, REDIS: theirs}.items() if name in seconds}
        for name in ours}


def compare(by_size: Mapping[int, Times]) -> Iterator[dict[str, Any]]:
    (_, small), (large, _) = by_size.items()
    for size, times in by_size.items():
        for (title, interface), sides in times.items():
            if REDIS in sides or size == large:
                base = sides.get(REDIS, small[title, interface][ONE])
                yield {"job": title, "interface": interface, "size": size, "us": sides[ONE],
                       "against": REDIS if REDIS in sides else "the small size",
                       "speed": ratios(base, sides[ONE])}


def run(setup: Setup) -> dict[str, Any]:
    seed = setup.sizes.get("seed", SIZES["seed"])
    rows: list[dict[str, Any]] = []
    for feature in FEATURES:
        rows += compare({size: time_feature(setup, feature, size, seed)
                         for size in (SMALL, setup.count(feature.large))})
    rows += compare({keys: time_subcommands(setup, keys, seed) for keys in map(setup.count, KEYS)})
    return {"seed": seed, "rows": rows}


def render(figures: dict[str, Any], page: Page) -> None:
    rows = sorted(figures["rows"], key=lambda row: median(row["speed"]))
    page.text(f"""One client runs the [calls of each feature](../../bench/interfaces/jobs.py) on one
        node, with inputs from the seed {figures['seed']}. The size is the number of keys or
        elements. Speed is relative to a Redis that syncs every write, or to the same job on little
        data if Redis lacks the feature or the interface. A subcommand runs once, and its time is
        per key if it reads the data. The slowest jobs come first.""")
    page.table(["Job", "Interface", "Size", "µs per call", "Speed", "Relative to"],
               [[row[name] for name in ("job", "interface", "size", "us", "speed", "against")]
                for row in rows])
    page.headline("Speed of one node / Redis", mean_and_worst(
        {f"{row['job']}, {row['interface']}, {row['size']}": median(row["speed"])
         for row in rows if row["against"] == REDIS}))
