// A chart for each metric, of one run or of several overlaid.

import { remember, route } from "./api.js";
import { COLOURS, Chart } from "./chart.js";
import { card, h, setText } from "./dom.js";
import * as format from "./format.js";
import { band } from "./seeds.js";

const AXES = [
  { name: "commits", column: "version", format: format.count },
  { name: "time", column: "virtual_time_s", format: format.time },
  { name: "bytes", column: "bytes", format: format.bytes },
  { name: "energy", column: "energy_j", format: format.energy },
];
const COUNTERS = new Set(["updates", ...AXES.map((axis) => axis.column)]);
const LINES_MAX = 100;

function lineOf({ columns, rows }, axis, column, isLog) {
  const [along, index] = [axis.column, column].map((name) => columns.indexOf(name));
  const known = rows.filter((row) => row[along] != null && row[index] != null && (!isLog || row[index] > 0));
  known.sort((a, b) => a[along] - b[along]);
  return { x: known.map((row) => row[along]), y: known.map((row) => row[index]) };
}

/** The lines of each chart by its title. A run without a label is alone, and also gets charts per site. */
function linesByTitle(runs, axis, isLog) {
  const charts = new Map();
  for (const { label, colour, curves, seeds = [] } of runs) {
    for (const column of curves.columns) {
      const [, owner = "node", metric, member] = column.match(/^(?:(site|client)_)?(.+?)\[(.*)\]$/s) ?? [];
      if (COUNTERS.has(column) || (metric && label)) continue;
      const title = metric ? `${metric} per ${owner}` : column;
      const known = [curves, ...seeds].map((own) => lineOf(own, axis, column, isLog(title))).filter(({ x }) => x.length);
      if (!known.length) continue;
      if (!charts.has(title)) charts.set(title, []);
      const lines = charts.get(title);
      lines.push({ label: member ?? label, colour: colour ?? COLOURS[lines.length % COLOURS.length], ...band(known) });
    }
  }
  return charts;
}

function notes(runs, axis, charts) {
  const lacksAxis = ({ curves }) => !curves.rows.some((row) => row[curves.columns.indexOf(axis.column)] != null);
  const lack = (run) =>
    `${run.label ?? "This run"} has no ${run.curves.count ? `record of ${axis.name}` : "evaluations"}.`;
  const found = runs.filter(lacksAxis).map(lack);
  if (!charts.size && !found.length) found.push("No evaluations to show.");
  const seeds = Math.max(0, ...runs.map((run) => run.seeds?.length ?? 0));
  if (seeds) found.push(`A line is the mean of up to ${seeds + 1} seeds, and its band their range.`);
  if (runs.some(({ curves }) => curves.count > curves.rows.length)) found.push("Long curves are thinned evenly.");
  if ([...charts.values()].some((lines) => lines.length > LINES_MAX))
    found.push(`A chart has the first ${LINES_MAX} lines.`);
  return found.join(" ");
}

export class Curves {
  charts = new Map();
  runs = [];
  axis = AXES.find((axis) => axis.name === route().get("x")) ?? AXES[0];

  constructor(height) {
    this.height = height;
    this.grid = h("div", { class: "charts" });
    this.note = h("p", { class: "note" });
    this.log = h("input", { type: "checkbox", onchange: () => this.show() });
    const axes = h(
      "div",
      { class: "choices", role: "radiogroup", "aria-label": "Horizontal axis" },
      AXES.map((axis) => this.#choice(axis)),
    );
    this.element = card(
      "Curves",
      [h("label", { class: "push muted" }, this.log, "log scale for loss"), axes],
      this.grid,
      this.note,
    );
  }

  #choice(axis) {
    const onchange = () => {
      this.axis = axis;
      remember("x", [axis.name]);
      this.show();
    };
    return h(
      "label",
      {},
      h("input", { type: "radio", name: "axis", checked: axis === this.axis, onchange }),
      axis.name,
    );
  }

  show(runs = this.runs) {
    this.runs = runs;
    if (!this.element.isConnected) return;
    const isLog = (title) => this.log.checked && title.includes("loss");
    const wanted = linesByTitle(runs, this.axis, isLog);
    if (`${[...wanted.keys()]}` !== `${[...this.charts.keys()]}`) {
      this.close();
      for (const title of wanted.keys()) {
        this.charts.set(
          title,
          new Chart(title, title.includes("accuracy") ? format.percent : format.number, this.height),
        );
      }
      this.grid.replaceChildren(...[...this.charts.values()].map((chart) => chart.element));
    }
    for (const [title, lines] of wanted)
      this.charts.get(title).show(lines.slice(0, LINES_MAX), this.axis.format, isLog(title));
    setText(this.note, notes(runs, this.axis, wanted));
    this.mark(this.time);
  }

  /** Marks a time of the first run; on other axes, the last evaluation before it. */
  mark(time) {
    this.time = time;
    const { columns = [], rows = [] } = this.runs[0]?.curves ?? {};
    const [clock, along] = ["virtual_time_s", this.axis.column].map((name) => columns.indexOf(name));
    const x = time == null || clock === along ? time : (rows.findLast((row) => row[clock] <= time)?.[along] ?? 0);
    for (const chart of this.charts.values()) chart.mark(x);
  }

  close() {
    for (const chart of this.charts.values()) chart.close();
    this.charts.clear();
  }
}
