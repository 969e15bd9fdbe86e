// The page of all runs, or of the runs of one study.

import { cachedPart, get, linkTo, remember, reportOf, route } from "./api.js";
import { COLOURS } from "./chart.js";
import { Curves } from "./curves.js";
import { differences } from "./differences.js";
import { badge, card, h, setText, update } from "./dom.js";
import { count } from "./format.js";
import { levelsOf, ranked } from "./seeds.js";
import { Table, labelOf } from "./table.js";

export const runsPage = (study) => new RunsPage(study);

/** The run that `--view` has started, if the address asks for it. */
function awaited(runs) {
  if (!location.hash) return runs.find((run) => run.id === "." && run.kind !== "search");
  return route().has("since") && runs.find((run) => run.started_unix_s >= +route().get("since"));
}

const SEEDS_MAX = 16;

/** Until the user chooses: the newest runs, or a study's best settings, each as a run with its other `seeds`. */
function suggested({ runs, study }) {
  const usable = runs.filter((run) => !["study", "search"].includes(run.kind) && run.state !== "damaged");
  if (!study) return usable.sort((a, b) => b.started_unix_s - a.started_unix_s).slice(0, 3);
  const groups = ranked({ runs: usable, study }).slice(0, 6);
  return groups.map(({ runs }) => ({ ...runs[0], seeds: runs.slice(1, SEEDS_MAX) }));
}

function variedKeys(runs) {
  const varies = (key) => runs.some((run) => run.settings[key] !== runs[0].settings[key]);
  return Object.keys(runs[0]?.settings ?? {}).filter((key) => !key.startsWith("seeds.") || varies(key));
}

function about({ runs, study, truncated }) {
  if (study) return `${count(study.done)} of ${count(study.planned)} runs done. ${study.question ?? ""}`;
  if (truncated) return "This directory has too many folders to search them all. Serve one that is closer to the runs.";
  return runs.length
    ? ""
    : "No runs yet. They appear here as soon as `hcddl sim`, `study` or `deploy` writes to this directory.";
}

class RunsPage {
  chosen = new Map();
  curves = new Curves(230);
  listing = { runs: [] };

  constructor(study) {
    this.study = study;
    const toggle = (id) =>
      this.#choose(
        this.chosen.has(id) ? [...this.chosen.keys()].filter((other) => other !== id) : [...this.chosen.keys(), id],
      );
    const clear = h("button", { class: "push", onclick: () => this.#choose([]) }, "Clear selection");
    this.table = new Table(Boolean(study), this.chosen, toggle, [clear]);
    [this.title, this.about] = [h("div", { class: "bar title" }), h("p", { class: "muted" })];
    this.verdict = h("div", { class: "answer", hidden: true });
    this.answer = cachedPart("answer", study, (answer) => this.#showAnswer(answer));
    this.problem = h("p", { class: "problem", role: "alert" });
    this.keys = h("div", { class: "scroll", tabindex: 0 });
    this.differences = card("Scenario differences", [], this.keys);
    this.differences.hidden = this.curves.element.hidden = true;
    this.element = h(
      "div",
      { class: "stack" },
      this.title,
      this.about,
      this.verdict,
      this.problem,
      study ? [this.curves.element, this.table.element] : [this.table.element, this.curves.element],
      this.differences,
    );
  }

  async refresh() {
    this.listing = await get("runs", this.study);
    if (!this.element.isConnected) return false;
    const started = awaited(this.listing.runs);
    if (started) return location.replace(linkTo(started));
    await this.#show();
    // A long list is polled more slowly, since each poll looks at every run's files.
    return this.listing.runs.length < 200 && this.listing.runs.some((run) => run.state === "running");
  }

  #choose(ids) {
    remember("show", ids.length ? ids : [""]);
    // The next poll reports a lost connection.
    this.#show().catch(console.error);
  }

  async #show() {
    const { runs, study } = this.listing;
    const ids = route().getAll("show");
    const wanted = (ids.length ? runs.filter((run) => ids.includes(run.id)) : suggested(this.listing)).slice(
      0,
      COLOURS.length,
    );
    this.#keep(wanted);
    this.#showTitle();
    this.table.show(runs, study ? variedKeys(runs) : null);
    await this.answer.refresh(study?.stamp);
    await Promise.all(
      wanted.flatMap(({ id, stamp, started_unix_s, seeds = [] }) => {
        const own = this.chosen.get(id);
        const others = seeds.map((seed) => own.seeds.get(seed.id).refresh(seed.stamp));
        return [own.curves.refresh(stamp), own.scenario.refresh(`${started_unix_s}`), ...others];
      }),
    );
    const stampsOf = (run) => [run.curves, run.scenario, ...run.seeds.values()].map((part) => part.stamp);
    const stamps = JSON.stringify([...this.chosen].map(([id, run]) => [id, run.colour, run.label, stampsOf(run)]));
    if (stamps !== this.drawn) this.redraw();
    this.drawn = stamps;
    const problemOf = (run) => run.curves.problem ?? run.scenario.problem;
    const problems = [...this.chosen.values()].filter(problemOf).map((run) => `${run.label}: ${problemOf(run)}`);
    setText(this.problem, [study?.entry.problem, this.answer.problem, ...problems].filter(Boolean).join("\n"));
  }

  /** A run keeps its colour while others come and go. */
  #keep(wanted) {
    const { study } = this.listing;
    for (const id of this.chosen.keys()) if (!wanted.some((run) => run.id === id)) this.chosen.delete(id);
    for (const run of wanted.filter((run) => !this.chosen.has(run.id))) {
      const taken = [...this.chosen.values()].map((other) => other.colour);
      this.chosen.set(run.id, {
        colour: COLOURS.find((colour) => !taken.includes(colour)),
        curves: cachedPart("curves", run.id),
        scenario: cachedPart("scenario", run.id),
      });
    }
    for (const { seeds = [], ...run } of wanted) {
      const own = this.chosen.get(run.id);
      own.seeds = new Map(seeds.map(({ id }) => [id, own.seeds?.get(id) ?? cachedPart("curves", id)]));
      own.label = study ? `${levelsOf(run, study)} (${seeds.length ? `${seeds.length + 1} seeds` : run.name})` : labelOf(run);
    }
  }

  #showTitle() {
    const { study, name = study.entry.name } = this.listing;
    const ids = study ? [this.study] : [...this.chosen.keys()];
    const link = { class: "button push", href: reportOf(ids), target: "_blank", "data-key": "report" };
    document.title = `${name} · hcddl`;
    update(
      this.title,
      h("h1", {}, name),
      study && badge(study.entry.state),
      ids.length && h("a", link, study ? "Full report" : "Full report of the selection"),
    );
    setText(this.about, about(this.listing));
  }

  #showAnswer({ sentences, warnings, chart, overview }) {
    const row = (tag, cells) => h("tr", {}, cells.map((cell) => h(tag, {}, cell)));
    const table = ({ caption, header, rows }) => [
      h("div", { class: "scroll", tabindex: 0 }, h("table", {}, h("thead", {}, row("th", header)), h("tbody", {}, rows.map((cells) => row("td", cells))))),
      h("p", { class: "muted" }, caption),
    ];
    const src = `figure?${new URLSearchParams({ id: this.study })}`;
    update(
      this.verdict,
      sentences.map((sentence) => h("p", {}, sentence)),
      warnings.map((warning) => h("p", { class: "muted" }, `Warning: ${warning}.`)),
      (overview?.tables ?? []).flatMap(table),
      chart && h("img", { src, alt: `${chart.y_label} against ${chart.x_label}` }),
    );
    this.verdict.hidden = false;
  }

  redraw() {
    const runs = [...this.chosen.values()].map((run) => ({
      ...run,
      curves: run.curves.value,
      scenario: run.scenario.value,
      seeds: [...run.seeds.values()].map((part) => part.value).filter(Boolean),
    }));
    const described = runs.filter((run) => run.scenario);
    this.curves.element.hidden = !runs.length;
    this.curves.show(runs.filter((run) => run.curves));
    this.differences.hidden = described.length < 2;
    update(this.keys, differences(described));
  }

  close() {
    this.curves.close();
  }
}
