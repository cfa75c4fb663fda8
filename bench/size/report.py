"""Renders the section `size`. Any row, side or figure may be missing, and a side may have failed.

The servers do not run in the same rounds, so a ratio is that of two medians.
"""

import io
from statistics import median
from typing import Any

import matplotlib
from matplotlib.figure import Figure
from page import Cell, Page, mean_and_worst
from plot import COLORS
from size.rows import KVROCKS, METASTORE, ROWS, SIDES
from size.systems import KVROCKS_WRITE_BUFFERS, kvrocks_memory
from size.trial import LABELS, LOAD_CLIENTS, MSET_KEYS, ROUND_S, ZIPF
from type_loads import Load

Sides = dict[str, dict[str, Any]]  # the figures of one row, by side
STAGE_FIGURES = ("GET", "SET", "load")
THROUGHPUTS = (*STAGE_FIGURES, "overwrite")
HEADER = [*SIDES.values(), "Ratio"]


def gigabytes(size_bytes: float) -> str:
    return f"{size_bytes / 1e9:.3g} GB"


def typical(cell: float | list[float]) -> float:
    return median(cell) if isinstance(cell, list) else cell


def ratio(sides: Sides, figure: str) -> float | None:
    ours, theirs = (sides.get(side, {}).get(figure) for side in (METASTORE, KVROCKS))
    return typical(ours) / typical(theirs) if ours is not None and theirs else None


def cells(sides: Sides, figure: str) -> list[Cell]:
    return [*(sides.get(side, {}).get(figure) for side in SIDES), ratio(sides, figure)]


def conditions(sides: Sides) -> dict[str, Any]:
    """The key count and the limits, which are the same on both sides."""
    return next(iter(sides.values()))


def plot_growth(sides: Sides) -> str:
    figure = Figure(figsize=(9, 3), layout="constrained")
    row = conditions(sides)
    ticks = sorted({stage["keys"] for each in sides.values() for stage in each.get("stages", [])})
    for axes, name in zip(figure.subplots(1, len(STAGE_FIGURES)), STAGE_FIGURES):
        for side, each in sides.items():
            stages = [stage for stage in each.get("stages", []) if name in stage]
            axes.plot([stage["keys"] for stage in stages],
                      [typical(stage[name]) / 1000 for stage in stages], marker="o", markersize=4,
                      label=SIDES[side], color=COLORS["One" if side == METASTORE else "Kvrocks"])
        axes.set_xscale("log")
        axes.set_xticks(ticks, [f"{keys * row['pair_bytes'] / 1e9:.3g}" for keys in ticks])
        axes.minorticks_off()
        axes.set_ylim(bottom=0)
        axes.set_title(f"{LABELS[name]}, in thousands", fontsize=10)
        axes.set_xlabel(f"GB of data, with {row['memory_mb']:,} MB of memory", fontsize=8)
        axes.tick_params(labelsize=8)
        axes.spines[["top", "right"]].set_visible(False)
    figure.axes[0].legend(fontsize=8, frameon=False)
    out = io.StringIO()
    with matplotlib.rc_context({"svg.fonttype": "none", "svg.hashsalt": "metaStore"}):
        figure.savefig(out, format="svg", metadata={"Date": None})
    return out.getvalue()


def add_stages(sides: Sides, page: Page) -> None:
    by_keys: dict[int, Sides] = {}
    for side, figures in sides.items():
        for stage in figures.get("stages", []):
            by_keys.setdefault(stage["keys"], {})[side] = stage
    if not by_keys:
        return
    page.plot("size", "GET, SET and load throughput against the size of the data",
              plot_growth(sides))
    page.table(["Figure", "Data", *HEADER],
               [[LABELS[name], gigabytes(keys * conditions(sides)["pair_bytes"]),
                 *cells(by_keys[keys], name)]
                for name in (*STAGE_FIGURES, "load_amplification") for keys in sorted(by_keys)])


def explanation(name: str, sides: Sides) -> str:
    row = conditions(sides)
    intervals = [each["interval_s"] for each in sides.values() if "interval_s" in each]
    return {
        "growth": f"""The load pauses at each size of the first table for GET and SET, which start
            while compactions may still run. Its figures there cover the keys since the previous
            pause. The second table covers the whole load and the final size. {Load.clients} clients
            without pipelines then overwrite keys for {row.get('overwrite_s')} s, in a Zipf
            distribution with exponent {ZIPF}"""
                  + (f", measured in intervals of {intervals[0]:.3g} s" if intervals else "")
                  + ". A restart is timed until the first acknowledged write.",
        "small-keys": "GET and the table files are measured after compactions have ended.",
        "json": """The values are generated user records. Kvrocks compresses all levels here. GET
            and the table files, which exclude the logs, are measured after compactions have ended.
            """,
        "import": """The node imports the RDB file of a Redis. The time includes the validation of
            the file, but the first and last third of the keys do not. The tool has no memory limit.
            """,
        "migrate": """The node takes over from a Redis without clients. The time includes the
            cutover, but not the comparison (`--no-compare`).""",
        "three-nodes": """The leader of three nodes is compared with a Kvrocks primary that has two
            asynchronous replicas. GET starts when the replicas have caught up. Reads and write
            amplification are those of the leader or primary.""",
        "catch-up": """The new member, a replica for Kvrocks, copies from a server without clients
            and without a bandwidth limit (`snapshot-rate 0`)."""}[name]


def add_row(name: str, sides: Sides, page: Page) -> None:
    row = conditions(sides)
    cache_mb, buffer_mb = kvrocks_memory(row["memory_mb"])
    kvrocks = (f"Kvrocks has a block cache of {cache_mb} MB and up to {KVROCKS_WRITE_BUFFERS} "
               f"write buffers of {buffer_mb} MB." if KVROCKS in sides else "")
    page.heading(ROWS[name].label)
    page.text(f"""{row['keys']:,} keys have values of {row['value_bytes']}
        {'bytes of JSON' if ROWS[name].value == '{json}' else 'random bytes'}, which makes
        {gigabytes(row['keys'] * row['pair_bytes'])}. Each server has {row['memory_mb']:,} MB.
        {kvrocks} {explanation(name, sides)}""")
    add_stages(sides, page)
    columns = len(HEADER) if KVROCKS in ROWS[name].sides else 1
    page.table(["Figure", *HEADER[:columns]],
               [[label, *cells(sides, figure)[:columns]] for figure, label in LABELS.items()
                if any(figure in each for each in sides.values())])
    for side, each in sides.items():
        if "failure" in each:
            page.text(f"**{SIDES[side]} did not finish:** {each['failure']}")


def summary(rows: dict[str, Sides], nodes: int) -> str:
    """The geometric mean and the worst of the throughput ratios, and the rows that failed."""
    rows = {name: sides for name, sides in rows.items()
            if ROWS[name].nodes == nodes and not ROWS[name].optional}
    ratios = {(f"{name} {figure}" if nodes == 1 else figure): value
              for name, sides in rows.items() for figure in THROUGHPUTS
              if (value := ratio(sides, figure))}
    failed = [f"{SIDES[side]} failed in {name}" for name, sides in rows.items()
              for side, each in sides.items() if "failure" in each]
    return ", ".join([mean_and_worst(ratios) if ratios else "not measured", *failed])


def render(rows: dict[str, Sides], page: Page) -> None:
    limited = all(each["cgroup"] for sides in rows.values() for each in sides.values())
    how = ("Each process has a memory cgroup without swap, which also limits the kernel's page "
           "cache, and our nodes have default options." if limited else
           "The host offered no cgroup, so our nodes are limited by `node-memory`. The kernel's "
           "page cache is not limited, and reads may not reach the disk.")
    page.text(f"""`make bench-size` runs metaStore and Kvrocks one after the other, and each once.
        {how} Kvrocks uses LZ4. Both sync every write; Kvrocks does so separately for each command
        of a pipeline. {LOAD_CLIENTS} clients load the keys in random order, with {MSET_KEYS} in
        each MSET. For GET and SET, {Load.clients} clients send pipelines of {Load.depth} with
        uniformly chosen keys, in rounds of {ROUND_S:g} s.""")
    page.text("""A ratio is our figure divided by that of Kvrocks. Write amplification is the bytes
        written to disk, including the log, per byte of keys and values. The bytes read per GET
        include those from the kernel's page cache. The summary covers the throughput of the load,
        GET, SET and the overwrite at the final size of each row.""")
    for name, sides in rows.items():
        add_row(name, sides, page)
    page.headline("Data beyond the memory / Kvrocks, both syncing; geometric mean",
                  f"one node {summary(rows, 1)}; three nodes {summary(rows, 3)}")
