// The list of runs, to sort, filter and choose from.

import { linkTo, remember, route } from "./api.js";
import { COLOURS } from "./chart.js";
import { badge, card, h, setText, update } from "./dom.js";
import { FIGURES, count, date } from "./format.js";

const PAGE_ROWS = 50;
const collator = new Intl.Collator("en", { numeric: true });

/** Missing values come last in both directions. */
const by = (column, sign) => (first, second) => {
  const [a, b] = [column.value(first), column.value(second)];
  if (a == null || b == null) return (a == null) - (b == null);
  return sign * (Number.isNaN(a - b) ? collator.compare(a, b) : a - b);
};

const figure = ([key, label, format]) => ({
  label,
  isNumber: true,
  value: (run) => run[key],
  cell: (run) => format(run[key], run),
});
const text = (label, value) => ({ label, value, cell: (run) => String(value(run)) });

export const labelOf = (run, isInStudy) => (isInStudy || run.id === "." ? run.name : run.id);

/** `levels` are the keys that a study varies; null outside a study. */
function columnsOf(levels) {
  const name = (run) => [
    h("a", { href: linkTo(run), "data-key": `open ${run.id}` }, labelOf(run, levels)),
    h(
      "small",
      { class: run.problem ? "bad" : "muted" },
      run.problem ?? (!levels && Object.values(run.settings).join(" · ")),
    ),
  ];
  return [
    { label: "Run", value: (run) => run.id, cell: name },
    { label: "State", value: (run) => run.state, cell: (run) => badge(run.state) },
    ...(levels?.map((key) => text(key, (run) => run.settings[key])) ?? [text("Kind", (run) => run.kind)]),
    ...FIGURES.map(figure),
    ...(levels ? [] : [figure(["started_unix_s", "Started", date])]),
  ];
}

export class Table {
  limit = PAGE_ROWS;
  runs = [];
  rows = new Map();

  /** `chosen` maps ids to objects with a `colour`. */
  constructor(isStudy, chosen, ontoggle, tools) {
    Object.assign(this, { chosen, ontoggle });
    const [label = isStudy ? "Run" : "Started", sign = isStudy ? 1 : -1] = route().getAll("sort");
    this.order = { label, sign: +sign };
    const oninput = () => {
      remember("filter", [this.filter.value]);
      this.show();
    };
    const onclick = () => {
      this.limit *= 2;
      this.show();
    };
    const placeholder = "Filter by name, state or setting";
    this.filter = h("input", {
      type: "search",
      placeholder,
      "aria-label": placeholder,
      value: route().get("filter"),
      oninput,
    });
    [this.head, this.body, this.total] = [h("tr"), h("tbody"), h("span", { class: "muted", role: "status" })];
    this.more = h("button", { onclick, hidden: true }, "Show more");
    const table = h("table", { class: "runs" }, h("thead", {}, this.head), this.body);
    this.element = card("Runs", [this.total, ...tools, this.filter], h("div", { class: "scroll" }, table, this.more));
  }

  show(runs = this.runs, levels = this.levels) {
    Object.assign(this, { runs, levels });
    const columns = columnsOf(levels);
    const words = this.filter.value.toLowerCase().split(/\s+/);
    const matching = runs.filter((run) => {
      const all = [labelOf(run, levels), run.name, run.kind, run.state, ...Object.values(run.settings)]
        .join(" ")
        .toLowerCase();
      return words.every((word) => all.includes(word));
    });
    matching.sort(by(columns.find(({ label }) => label === this.order.label) ?? columns[0], this.order.sign));
    update(
      this.head,
      h("th", { "aria-label": "Compare" }),
      columns.map((column) => this.#heading(column)),
    );
    this.#place(new Map(matching.slice(0, this.limit).map((run) => [run.id, this.#row(run, columns)])));
    setText(this.total, (matching.length < runs.length ? `${count(matching.length)} of ` : "") + count(runs.length));
    this.more.hidden = matching.length <= this.limit;
  }

  #place(rows) {
    const focused = document.activeElement;
    const wanted = [...rows.values()];
    if (rows.size !== this.rows.size || wanted.some((row, index) => row !== this.body.children[index])) {
      this.body.replaceChildren(...wanted);
      if (this.body.contains(focused)) focused.focus({ preventScroll: true });
    }
    this.rows = rows;
  }

  #heading({ label, isNumber }) {
    const onclick = () => {
      this.order = { label, sign: label === this.order.label ? -this.order.sign : isNumber ? -1 : 1 };
      remember("sort", [label, this.order.sign]);
      this.show();
    };
    const sort = label === this.order.label && (this.order.sign > 0 ? "ascending" : "descending");
    return h(
      "th",
      { class: isNumber && "number", "aria-sort": sort },
      h("button", { onclick, "data-key": label }, label),
    );
  }

  /** Rows are kept and only changed cells replaced, or a click on a running run could be lost. */
  #row(run, columns) {
    const colour = this.chosen.get(run.id)?.colour;
    const isFull = !colour && this.chosen.size >= COLOURS.length;
    const box = h("input", {
      type: "checkbox",
      checked: Boolean(colour),
      disabled: isFull,
      title: isFull && `At most ${COLOURS.length} runs can be compared`,
      style: { accentColor: colour ?? "" },
      "aria-label": `Compare ${labelOf(run, this.levels)}`,
      "data-key": "compare",
      onchange: () => this.ontoggle(run.id),
    });
    const row = this.rows.get(run.id) ?? h("tr");
    update(
      row,
      h("td", {}, !["study", "search"].includes(run.kind) && box),
      columns.map((column) => h("td", { class: column.isNumber && "number" }, column.cell(run))),
    );
    return row;
  }
}
