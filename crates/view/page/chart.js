// A line chart. Each line has `label`, `colour`, `x` and `y`, and may have a band from `low` to `high`.

import { h, onResize, setText, swatch, themeColour, update } from "./dom.js";
import { count, time } from "./format.js";

// These keep their contrast on both backgrounds.
export const COLOURS = [
  "#3b7ded",
  "#e8792b",
  "#14a077",
  "#d94f8e",
  "#8b6be8",
  "#b8960c",
  "#1aa3c4",
  "#dc4c43",
  "#74a12e",
  "#8b95a5",
];
const LEGEND_MAX = 12;

const ROUND = Array.from({ length: 25 }, (_, power) => [1, 2, 5].map((digit) => +`${digit}e${power - 9}`)).flat();
const WHOLE = ROUND.filter((step) => step >= 1);
const CLOCK = [10, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21600, 43200];
const TICK_STEPS = new Map([
  [count, WHOLE],
  [time, [...ROUND.filter((step) => step < 10), ...CLOCK, ...WHOLE.map((days) => 86400 * days)]],
]);

export class Chart {
  lines = [];

  constructor(title, format, height, startsAtZero = false) {
    Object.assign(this, { format, height, startsAtZero });
    this.area = h("div", {
      class: "plot",
      role: "img",
      "aria-label": `Chart of ${title}`,
      style: { height: `${height}px` },
    });
    this.reading = h("span", { class: "push muted" });
    this.legend = h("ul", { class: "legend" });
    this.playhead = h("div", { class: "playhead", hidden: true });
    this.element = h("figure", {}, h("figcaption", {}, h("b", {}, title), this.reading), this.area, this.legend);
    onResize(this.area, () => this.plot?.setSize({ width: this.area.clientWidth, height }));
  }

  show(lines, formatX, isLog = false) {
    const data = uPlot.join(lines.map(({ x, y }) => [x, y]));
    const look = JSON.stringify([lines.map((line) => line.colour), isLog, themeColour("muted")]);
    const isSame = look === this.look && formatX === this.formatX;
    Object.assign(this, { lines, formatX, look });
    if (isSame) {
      const { min, max } = this.plot.scales.x;
      const isZoomed = min > this.plot.data[0][0] || max < this.plot.data[0].at(-1);
      this.plot.setData(data, !isZoomed);
      if (isZoomed) this.plot.redraw();
    } else {
      this.close();
      this.plot = new uPlot(this.#options(isLog), data, this.area);
      this.plot.over.append(this.playhead);
    }
  }

  /** Marks a position and reads the lines there; null for their ends. */
  mark(x) {
    this.marked = x;
    this.#read();
  }

  close() {
    this.plot?.destroy();
    this.plot = null;
  }

  #options(isLog) {
    const axis = (format) => ({
      stroke: themeColour("muted"),
      font: "11px system-ui, sans-serif",
      grid: { stroke: themeColour("line"), width: 1 },
      ticks: { show: false },
      values: (_, ticks) => ticks.map((tick) => (tick == null ? "" : format(tick))),
    });
    const series = ({ colour }, index) => ({
      stroke: colour,
      width: this.lines.length > LEGEND_MAX ? 1 : 2,
      spanGaps: true,
      points: { show: () => this.lines[index]?.x.length < 8, fill: colour },
    });
    return {
      width: this.area.clientWidth,
      height: this.height,
      padding: [8, 20, 0, 0],
      legend: { show: false },
      cursor: { y: false, focus: { prox: 12 } },
      scales: {
        x: { time: false },
        y: this.startsAtZero ? { range: (_, min, max) => [0, 1.1 * max || 1] } : { distr: isLog ? 3 : 1 },
      },
      axes: [
        { ...axis(this.formatX), size: 24, space: 70, incrs: TICK_STEPS.get(this.formatX) ?? ROUND },
        { ...axis(this.format), size: 58, space: 26 },
      ],
      series: [{}, ...this.lines.map(series)],
      hooks: {
        drawAxes: [(plot) => this.#drawBands(plot)],
        draw: [() => this.#read()],
        setCursor: [() => this.#read()],
        setSeries: [(_, index) => (this.hovered = index == null ? null : index - 1)],
      },
    };
  }

  #drawBands(plot) {
    const { ctx, bbox } = plot;
    ctx.save();
    ctx.beginPath();
    ctx.rect(bbox.left, bbox.top, bbox.width, bbox.height);
    ctx.clip();
    for (const { x, low, high, colour } of this.lines.filter((line) => line.low)) {
      const edge = (values) => x.map((at, i) => [plot.valToPos(at, "x", true), plot.valToPos(values[i], "y", true)]);
      ctx.beginPath();
      for (const point of [...edge(low), ...edge(high).reverse()]) ctx.lineTo(...point);
      ctx.fillStyle = `${colour}30`;
      ctx.fill();
    }
    ctx.restore();
  }

  #read() {
    if (!this.plot) return;
    const x = this.plot.data[0][this.plot.cursor.idx] ?? this.marked;
    const value = (line) => this.format(line.y[line.x.findLastIndex((at) => at <= (x ?? Infinity))]);
    const isPlain = !this.lines[0].label;
    setText(
      this.reading,
      `${isPlain ? value(this.lines[0]) : ""}${x == null ? "" : ` at ${this.formatX === count ? "commit " : ""}${this.formatX(x)}`}`,
    );

    const listed = isPlain ? [] : this.lines.slice(0, LEGEND_MAX);
    if (this.hovered >= LEGEND_MAX && this.lines[this.hovered]) listed[LEGEND_MAX - 1] = this.lines[this.hovered];
    update(
      this.legend,
      listed.map((line) => h("li", {}, swatch(line.colour), line.label, h("b", {}, value(line)))),
      this.lines.length > LEGEND_MAX && h("li", {}, `and ${this.lines.length - LEGEND_MAX} more`),
    );

    const { min, max } = this.plot.scales.x;
    this.playhead.hidden = this.marked == null || this.marked < min || this.marked > max;
    this.playhead.style.left = `${(100 * (this.marked - min)) / (max - min)}%`;
  }
}
