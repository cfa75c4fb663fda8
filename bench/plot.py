"""Draws benchmark results as SVG bar charts: a group for each load, a bar for each server."""

import io
from collections.abc import Iterator, Sequence
from typing import TypeVar

import matplotlib
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.patches import Patch

from loads import ALWAYS, BARE, DISK, ETCD, FOLLOWER, LEADER, ONE, OWN_DISKS, REDIS, SMALL

# Distinguishable with red-green colour blindness.
COLORS = {ONE: "#08519c", LEADER: "#3182bd", FOLLOWER: "#9ecae1", SMALL: "#7b6fb5",
          OWN_DISKS: "#41ab5d",
          ALWAYS: "#d95f0e", REDIS: "#fdae6b", ETCD: "#636363", DISK: "#bdbdbd", BARE: "#d9d9d9"}
LONGEST_RATIO = 2.5  # Longer bars are truncated; their labels give the value.
INCHES_PER_ROW = 0.15

Value = TypeVar("Value")
Groups = Sequence[tuple[str, Sequence[tuple[str, Value]]]]  # (load, [(server, value)])


def new_chart(title: str, groups: Groups[Value]) -> Axes:
    """Returns empty axes with a row for each bar and a blank row after each group."""
    rows, middles = 0, []
    for _, group in groups:
        middles.append(rows + (len(group) - 1) / 2)
        rows += len(group) + 1
    figure = Figure(figsize=(10, 1.5 + INCHES_PER_ROW * rows), layout="constrained")
    figure.suptitle(title)
    axes = figure.subplots()
    axes.set_yticks(middles, [load for load, _ in groups])
    axes.set(ylim=(rows - 1, -1), axisbelow=True)
    axes.tick_params(labelsize=8)
    axes.spines[["top", "right"]].set_visible(False)
    axes.grid(axis="x", color="#e0e0e0")
    shown = {server for _, group in groups for server, _ in group}
    keys = [Patch(color=color, label=name) for name, color in COLORS.items() if name in shown]
    axes.legend(handles=keys, loc="lower center", bbox_to_anchor=(0.5, 1), ncol=3, fontsize=8,
                frameon=False)
    return axes


def bars(groups: Groups[Value]) -> Iterator[tuple[int, str, Value]]:
    """Yields the row, colour and value of each bar."""
    row = 0
    for _, group in groups:
        for offset, (server, value) in enumerate(group):
            yield row + offset, COLORS[server], value
        row += len(group) + 1


def label(axes: Axes, x: float, row: int, text: str) -> None:
    axes.annotate(text, (x, row), xytext=(3, 0), textcoords="offset points", va="center",
                  fontsize=7, annotation_clip=False)


def svg(axes: Axes) -> str:
    """Renders the chart. The same results give the same bytes."""
    out = io.StringIO()
    with matplotlib.rc_context({"svg.fonttype": "none", "svg.hashsalt": "metaStore"}):
        axes.figure.savefig(out, format="svg", metadata={"Date": None})
    return out.getvalue()


def ratios(groups: Groups[float]) -> str:
    """Each value is a throughput divided by that of the load's baseline."""
    axes = new_chart("Requests per second, as a multiple of redis-server's", groups)
    for row, color, ratio in bars(groups):
        axes.barh(row, ratio, color=color)
        label(axes, min(ratio, LONGEST_RATIO), row, f"{ratio:.2f}")
    axes.axvline(1, color="#555555", linewidth=0.8)
    axes.set_xlim(0, LONGEST_RATIO)
    axes.xaxis.set_major_formatter("{x:g} x")
    return svg(axes)


def latencies(groups: Groups[Sequence[float]]) -> str:
    """Each value is (p50, p99, p99.9) in milliseconds."""
    axes = new_chart("Latency: bar from p50 to p99 (labelled), line to p99.9", groups)
    axes.set_xscale("log")
    axes.use_sticky_edges = False
    for row, color, (p50, p99, p999) in bars(groups):
        axes.barh(row, p99 - p50, left=p50, color=color)
        axes.hlines(row, p99, p999, color=color)
        label(axes, p999, row, f"{p50:.2f} / {p99:.2f}")
    axes.xaxis.set_major_formatter("{x:g} ms")
    return svg(axes)
