// The hosts of a deployment: a row for each, and the charts and log of the chosen one.

import { COLOURS, Chart } from "./chart.js";
import { card, h, setText, update } from "./dom.js";
import * as format from "./format.js";

// In the order of a sample's fields, after its time.
const GAUGES = [
  ["cpu_percent", "CPU", (value) => format.percent(value == null ? null : value / 100)],
  ["memory_bytes", "Memory", format.bytes],
  ["temperature_c", "Temperature", format.celsius],
];

export class Hosts {
  hosts = [];
  chosen = 0;
  charts = GAUGES.map(([, title, format]) => new Chart(title, format, 130, true));

  constructor() {
    [this.body, this.title] = [h("tbody"), h("h3")];
    this.log = h("pre", { role: "log", "aria-label": "Log", "aria-live": "off", tabindex: 0 });
    const numbers = [...GAUGES.map(([, title]) => title), "Restarts"].map((title) =>
      h("th", { class: "number" }, title),
    );
    const table = h(
      "table",
      {},
      h("thead", {}, h("tr", {}, h("th", {}, "Host"), h("th", {}, "Nodes"), numbers)),
      this.body,
    );
    const charts = h(
      "div",
      { class: "charts" },
      this.charts.map((chart) => chart.element),
    );
    this.element = card("Hosts", [], h("div", { class: "scroll" }, table), this.title, charts, this.log);
    this.element.hidden = true;
  }

  show(hosts = this.hosts, tree = this.tree) {
    this.tree = tree;
    hosts.forEach((host, index) => update(this.body.rows[index] ?? this.body.insertRow(), this.#cells(host, index)));
    while (this.body.rows.length > hosts.length) this.body.deleteRow(-1);
    this.element.hidden = !hosts.length;
    if (hosts.length && this.element.isConnected) this.#details(hosts[this.chosen] ?? hosts[0]);
    this.hosts = hosts;
  }

  mark(time) {
    for (const chart of this.charts) chart.mark(time);
  }

  close() {
    for (const chart of this.charts) chart.close();
  }

  #cells(host, index) {
    const onclick = () => {
      this.chosen = index;
      this.show();
    };
    const names = host.nodes.map((node) => (typeof node === "number" ? this.tree?.nodes[node]?.name : node));
    return [
      h(
        "td",
        {},
        h("button", { onclick, "aria-pressed": `${index === this.chosen}`, "data-key": "host" }, host.name),
        h("small", { class: "bad" }, host.problem),
      ),
      h("td", { title: names.join(", ") }, names.length > 4 ? format.plural(names.length, "node") : names.join(", ")),
      ...GAUGES.map(([key, , format]) => h("td", { class: "number" }, format(host[key]))),
      h("td", { class: `number${host.restarts ? " bad" : ""}` }, format.count(host.restarts)),
    ];
  }

  #details({ name, samples, log }) {
    setText(this.title, name);
    this.charts.forEach((chart, i) => {
      const known = samples.filter((sample) => sample[0] != null && sample[i + 1] != null).sort((a, b) => a[0] - b[0]);
      const [x, y] = [0, i + 1].map((field) => known.map((sample) => sample[field]));
      chart.element.hidden = !known.length;
      if (known.length) chart.show([{ colour: COLOURS[i], x, y }], format.time);
    });
    const isAtEnd = this.log.scrollTop + this.log.clientHeight >= this.log.scrollHeight - 4;
    const lines = log.map(({ source, text }) => h("div", {}, h("span", { class: "muted" }, `${source} `), text));
    update(this.log, lines.length ? lines : h("div", { class: "muted" }, "The log is empty."));
    if (isAtEnd) this.log.scrollTop = this.log.scrollHeight;
  }
}
