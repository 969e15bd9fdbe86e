// The page of one run.

import { cachedPart, get, linkTo, reportOf } from "./api.js";
import { causeAt } from "./bottleneck.js";
import { Curves } from "./curves.js";
import { badge, card, h, setText, update } from "./dom.js";
import { FIGURES, count } from "./format.js";
import { Hosts } from "./hosts.js";
import { treeOf } from "./nodes.js";
import { Player } from "./player.js";
import { Topology } from "./topology.js";

export const runPage = (id) => new RunPage(id);

const ADVICE = {
  killed: "The process that wrote this run is gone. This is the last state that it recorded.",
  detached: "No controller follows this deployment. Run `hcddl deploy watch` on its directory to see it live.",
  unfinished: "This run has no result, and its files do not say whether it is still going.",
};

function figures(run) {
  return FIGURES.filter(([key]) => run[key] != null).map(([key, label, format]) => {
    const hasGoal = key === "commits" && run.rounds > 0;
    return h(
      "div",
      { class: "card" },
      h("dt", {}, key === "time_s" && run.kind === "simulation" ? "Virtual time" : label),
      h(
        "dd",
        {},
        format(run[key], run),
        hasGoal && [
          h("small", {}, ` of ${count(run.rounds)}`),
          h("progress", { value: run.commits, max: run.rounds, "aria-label": "Progress" }),
        ],
      ),
    );
  });
}

class RunPage {
  curves = new Curves(216);
  topology = new Topology();
  result = h("p", { class: "result" });
  hosts = new Hosts();
  player = new Player((time, states) => this.#showMoment(time, states));

  constructor(id) {
    this.id = id;
    [this.title, this.advice, this.figures] = [
      h("div", { class: "bar title" }),
      h("p", { class: "muted" }),
      h("dl", { class: "figures" }),
    ];
    [this.problem, this.scenario] = [h("p", { class: "problem", role: "alert" }), h("pre", { tabindex: 0 })];
    this.nodes = card("Topology", this.topology.legend, this.topology.element, this.player.element);
    this.nodes.hidden = true;
    const scenario = h("details", { class: "card" }, h("summary", {}, "Scenario"), this.scenario);
    const columns = h("div", { class: "columns" }, this.nodes, this.curves.element);
    this.element = h(
      "div",
      { class: "stack" },
      this.title,
      this.result,
      this.advice,
      this.problem,
      this.figures,
      columns,
      this.hosts.element,
      scenario,
    );
    this.parts = Object.entries({
      curves: (curves) => this.curves.show([{ curves }]),
      scenario: ({ text, levels }) =>
        setText(this.scenario, (levels ? "# Before the study's levels are applied\n" : "") + text),
      nodes: (nodes) => this.#setNodes(nodes),
      history: (history) => this.player.setHistory(history),
      hosts: (hosts) => this.hosts.show(hosts, this.tree),
      diagnosis: (diagnosis) => (this.diagnosis = diagnosis),
      timeline: ({ nodes, history }) => {
        this.#setNodes(nodes);
        this.player.setHistory(history);
      },
    }).map(([name, show]) => [name, cachedPart(name, id, show)]);
  }

  async refresh() {
    const { run, result, study, now, stamps } = await get("run", this.id);
    if (!this.element.isConnected) return false;
    this.run = run;
    this.#showTitle(study);
    this.result.hidden = !result || run.state === "detached";
    setText(this.result, result);
    update(this.figures, figures(run));
    await Promise.all(this.parts.map(([name, part]) => part.refresh(stamps[name])));
    if (!stamps.curves) this.curves.show();
    const problems = new Set([run.problem, ...this.parts.map(([, part]) => part.problem)]);
    setText(this.problem, [...problems].filter(Boolean).join("\n"));
    this.player.follow(this.tree, now, run.state === "running");
    return run.state === "running";
  }

  redraw() {
    this.curves.show();
    this.hosts.show();
    this.player.redraw();
  }

  close() {
    for (const part of [this.curves, this.hosts, this.player]) part.close();
  }

  #setNodes(nodes) {
    const tree = treeOf(nodes);
    if (!tree.top.children.length) return;
    this.nodes.hidden = false;
    this.topology.setTree(tree);
    this.hosts.show(undefined, tree);
    this.tree = tree;
  }

  #showTitle(study) {
    const { id, name, state, kind, settings } = this.run;
    const facts = study
      ? Object.entries(settings).map((level) => level.join(" = "))
      : [id !== "." && id !== name && id, kind, ...Object.values(settings)];
    const link = study
      ? h("a", { class: "button push", href: linkTo({ kind: "study", id: study }) }, "Back to the study")
      : h("a", { class: "button push", href: reportOf([id]), target: "_blank" }, "Full report");
    document.title = `${name} · ${state} · hcddl`;
    update(
      this.title,
      this.result,
      h("h1", {}, name),
      badge(state),
      h("span", { class: "muted" }, facts.filter(Boolean).join(" · ")),
      link,
    );
    setText(this.advice, ADVICE[state]);
  }

  #showMoment(time, states) {
    const isOver = time == null && states && ["finished", "interrupted"].includes(this.run.state);
    const ended = isOver ? { clause: "The run has ended", names: [] } : null;
    this.topology.show(states, causeAt(this.diagnosis, time) ?? ended);
    this.curves.mark(time);
    this.hosts.mark(time);
  }
}
