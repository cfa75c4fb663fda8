"""Draws horizontal bar charts and log-log curves as SVG, with a colour for each series."""

import io
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import matplotlib
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from page import number

# Distinguishable with red-green colour blindness. A series has the colour of the first key that
# its name contains.
COLORS = {"everysec": "#fdae6b", "Redis": "#d95f0e", "Kvrocks": "#636363",
          "Leader": "#6baed6", "Follower": "#636363", "Three": "#6baed6", "One": "#08519c",
          "I/O": "#6baed6", "Raft": "#fdae6b", "Log": "#d95f0e", "Apply": "#08519c",
          "Other": "#bdbdbd"}
INCHES_PER_BAR = 0.13

Rows = Mapping[str, Mapping[str, float]]  # row -> series -> value
Curves = Mapping[str, Mapping[int, float | None]]  # series -> x -> y, or None above the limit


@dataclass
class Panel:
    title: str
    rows: Rows
    parity: bool = False  # draws a line at 1
    stacked: bool = False


def color_of(series: str) -> str:
    return next(COLORS[key] for key in COLORS if key in series)


def draw(axes: Axes, panel: Panel) -> None:
    names = list(dict.fromkeys(name for row in panel.rows.values() for name in row))
    height = 0.7 if panel.stacked else 0.8 / len(names)
    ends = [0.0] * len(panel.rows)
    for index, name in enumerate(names):
        values = [row.get(name, 0) for row in panel.rows.values()]
        offset = 0 if panel.stacked else (index - (len(names) - 1) / 2) * height
        drawn = axes.barh([y + offset for y in range(len(values))], values, height, left=ends,
                          label=name, color=color_of(name))
        if panel.stacked:
            ends = [end + value for end, value in zip(ends, values)]
            for bar in drawn:
                bar.sticky_edges.x[:] = [0]  # or the margin would end at the last segment
        if not panel.stacked or name == names[-1]:
            labels = [number(value) if value else "" for value in
                      (ends if panel.stacked else values)]
            axes.bar_label(drawn, labels, padding=3, fontsize=7)
    if panel.parity:
        axes.axvline(1, color="#555555", linewidth=0.8, zorder=0.9)
    axes.set_yticks(range(len(panel.rows)), list(panel.rows))
    axes.set(ylim=(len(panel.rows) - 0.4, -0.6), xmargin=0.12, axisbelow=True)
    axes.set_title(panel.title, fontsize=10)
    axes.tick_params(labelsize=8)
    axes.spines[["top", "right"]].set_visible(False)
    axes.grid(axis="x", color="#e8e8e8")


def bars(*panels: Panel, same_scale: bool = True) -> str:
    """Panels stand side by side and have the same rows. The same figures give the same bytes."""
    first = panels[0]
    per_row = 1.8 if first.stacked else 0.8 + max(len(row) for row in first.rows.values())
    figure = Figure(figsize=(9, 1 + INCHES_PER_BAR * per_row * len(first.rows)),
                    layout="constrained")
    all_axes = figure.subplots(1, len(panels), sharex=same_scale, sharey=True, squeeze=False)[0]
    for axes, panel in zip(all_axes, panels):
        draw(axes, panel)
    return with_legend(figure, all_axes[0])


def log_log(panels: Mapping[str, Curves], x_label: str, y_label: str, limit: float,
            dashed: Sequence[str] = (), y_ticks: Sequence[float] = ()) -> str:
    """Panels stand side by side under their titles. A triangle marks a value above `limit`."""
    figure = Figure(figsize=(9, 4), layout="constrained")
    all_axes = figure.subplots(1, len(panels), sharey=True, squeeze=False)[0]
    for axes, (title, curves) in zip(all_axes, panels.items()):
        axes.set(xscale="log", yscale="log", xmargin=0.1, axisbelow=True)
        for name, points in curves.items():
            known = {x: y for x, y in points.items() if y is not None}
            axes.plot(list(known), list(known.values()), "o--" if name in dashed else "o-",
                      label=name, color=color_of(name), markersize=4)
            for x in sorted(points.keys() - known.keys()):
                axes.plot(x, limit, "^", color=color_of(name), fillstyle="none")
                axes.annotate(f"over {number(limit)}", (x, limit), xytext=(-7, -2), ha="right",
                              textcoords="offset points", fontsize=7)
        ticks = sorted({x for points in curves.values() for x in points})
        axes.set_xticks(ticks, [f"{x:,}" for x in ticks])
        if y_ticks:
            axes.set_yticks(y_ticks)
        axes.yaxis.set_major_formatter("{x:,g}")
        axes.minorticks_off()
        axes.set_title(title, fontsize=10)
        axes.set_xlabel(x_label, fontsize=8)
        axes.tick_params(labelsize=8)
        axes.spines[["top", "right"]].set_visible(False)
        axes.grid(color="#e8e8e8")
    all_axes[0].set_ylabel(y_label, fontsize=8)
    return with_legend(figure, all_axes[0])


def with_legend(figure: Figure, axes: Axes) -> str:
    """Returns the SVG of `figure`, with the series of `axes` named at its top."""
    # The layout leaves the top of the figure to the legend.
    strip = 0.3 / figure.get_figheight()
    figure.get_layout_engine().set(rect=(0, 0, 1, 1 - strip))
    figure.legend(*axes.get_legend_handles_labels(), loc="upper center", ncol=5, fontsize=8,
                  frameon=False)
    out = io.StringIO()
    with matplotlib.rc_context({"svg.fonttype": "none", "svg.hashsalt": "metaStore"}):
        figure.savefig(out, format="svg", metadata={"Date": None})
    return out.getvalue()
