"""The chart of a study's answer in matplotlib."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

from ._errors import HcddlError

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure
    from matplotlib.lines import Line2D

# The lines must differ in print without colour too.
MARKERS = "osD^vPX*"
DASHES = ("-", "--", "-.", ":")
POINTS = 8


def draw(chart: dict[str, Any] | None, width: float) -> Figure:
    if chart is None:
        raise HcddlError("this study has no axis to draw its result against; `curves` has its evaluations")
    try:
        import matplotlib.pyplot as plt
    except ImportError as error:
        raise HcddlError("`plot` needs matplotlib: pip install 'hcddl[plot]'") from error
    names = [name for name in chart["lines"] if name]
    columns = 2 if all(len(name) < 6 * width for name in names) else 1
    height = 0.68 * width * len(chart["panels"]) + 0.17 * math.ceil(len(names) / columns)
    figure, grid = plt.subplots(len(chart["panels"]), figsize=(width, height), squeeze=False, layout="constrained")
    for axes, panel in zip(grid[:, 0], chart["panels"], strict=True):
        handles = [_line(axes, chart, index, points) for index, points in enumerate(panel["lines"])]
        _frame(axes, chart, panel["title"])
    if names:
        labels = [_plain(name) for name in names]
        figure.legend(handles, labels, loc="outside upper center", ncols=columns, frameon=False, fontsize=POINTS)
    return figure


def _plain(label: str) -> str:
    """Matplotlib would read the text between two dollars as a formula."""
    return label.replace("$", r"\$")


def _line(axes: Axes, chart: dict[str, Any], index: int, points: list[dict[str, Any]]) -> Line2D:
    count = len(chart["lines"])
    shift = 0 if chart["is_numeric"] else 0.5 * (index - (count - 1) / 2) / count
    places = [place + shift for place, _ in chart["ticks"]]
    values = [math.nan if point["value"] is None else point["value"] for point in points]
    dashes = DASHES[index % len(DASHES)] if chart["is_numeric"] else "none"
    marker = MARKERS[index % len(MARKERS)]
    (line,) = axes.plot(places, values, linestyle=dashes, linewidth=1.2, marker=marker, markersize=3.5)
    line.set_label(_plain(chart["lines"][index]))
    for place, value, point in zip(places, values, points, strict=True):
        if point["interval"] and None not in point["interval"]:
            axes.vlines(place, *point["interval"], color=line.get_color(), linewidth=0.8)
        if point["bound"] and math.isfinite(value):
            axes.annotate(point["bound"], (place, value), xytext=(3, 2), textcoords="offset points", fontsize=POINTS)
    return line


def _frame(axes: Axes, chart: dict[str, Any], title: str) -> None:
    if chart["x_log"]:
        axes.set_xscale("log")
        axes.set_xticks([], minor=True)
    if chart["y_log"]:
        axes.set_yscale("log")
    elif chart["is_time"]:
        axes.update_datalim([(0, 0)], updatex=False)
        axes.autoscale(axis="y")
        axes.set_ylim(bottom=0)
    labels = [_plain(label) for _, label in chart["ticks"]]
    slant: dict[str, Any] = {"rotation": 25, "ha": "right"} if sum(map(len, labels)) > 36 else {}
    axes.set_xticks([place for place, _ in chart["ticks"]], labels, **slant)
    axes.set_xlabel(_plain(chart["x_label"]), fontsize=POINTS)
    axes.set_ylabel(chart["y_label"] + (" (s)" if chart["is_time"] else ""), fontsize=POINTS)
    axes.set_title(_plain(title), fontsize=POINTS)
    axes.tick_params(which="both", labelsize=POINTS)
    axes.spines[["top", "right"]].set_visible(False)
