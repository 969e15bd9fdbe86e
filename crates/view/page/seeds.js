// A study's runs grouped by their levels: who won, and a band over the seeds.

import { number, percent, plural, time } from "./format.js";

const BAND_POINTS = 200;
/** The first that any run has decides. `sign` makes lower better. */
const MEASURES = [
  { key: "time_to_target_s", name: "time to target", sign: 1, format: time },
  { key: "accuracy", name: "accuracy", sign: -1, format: percent },
  { key: "reward", name: "reward", sign: -1, format: number },
  { key: "loss", name: "loss", sign: 1, format: number },
  { key: "time_s", name: "time", sign: 1, format: time },
];

const ascending = (a, b) => (a > b) - (a < b);
const median = (sorted) => (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2;

export const levelsOf = (run, study) => (study.axes ?? []).map((axis) => run.settings[axis.name]).join(", ");

/** The groups, best first. A run that failed or missed the target counts as worst. */
export function ranked({ runs, study }) {
  const hasEnded = (run) => ["finished", "failed"].includes(run.state);
  const measure = MEASURES.find(({ key }) => runs.some((run) => hasEnded(run) && run[key] != null)) ?? MEASURES[0];
  const cost = (run) => (run.state === "failed" || run[measure.key] == null ? Infinity : measure.sign * run[measure.key]);
  const byLevels = new Map(runs.map((run) => [levelsOf(run, study), []]));
  for (const run of runs) byLevels.get(levelsOf(run, study)).push(run);
  const groups = [...byLevels].map(([label, runs]) => {
    const costs = runs.filter(hasEnded).map(cost).sort(ascending);
    return { label, runs, costs, measure, cost: costs.length ? median(costs) : Infinity };
  });
  return groups.sort((a, b) => ascending(a.cost, b.cost));
}

export function winner(listing) {
  const [best, next] = ranked(listing).filter((group) => group.costs.length);
  if (!next) return "";
  const { name, sign, format } = best.measure;
  if (best.cost === Infinity) return `No setting has a ${name} on most of its seeds.`;
  const value = (group) => (group.cost === Infinity ? "none" : format(sign * group.cost));
  const soFar = listing.study.done < listing.study.planned ? " so far" : "";
  const doubt = best.costs.at(-1) >= next.costs[0] ? " Their seeds overlap, so the order may be chance." : "";
  const first = `Best${soFar}: ${best.label}, with a median ${name} of ${value(best)}`;
  return `${first} over ${plural(best.costs.length, "seed")}. Next: ${next.label} (${value(next)}).${doubt}`;
}

/** The median, least and greatest of several lines. Each keeps its last value until its next, and after its end. */
export function band(lines) {
  if (lines.length === 1) return lines[0];
  const start = Math.max(...lines.map((line) => line.x[0]));
  const all = [...new Set(lines.flatMap((line) => line.x))].filter((at) => at >= start).sort(ascending);
  const x = all.filter((_, i) => i % Math.ceil(all.length / BAND_POINTS) === 0 || i === all.length - 1);
  const values = x.map((at) => lines.map((line) => line.y[line.x.findLastIndex((own) => own <= at)]).sort(ascending));
  return { x, y: values.map(median), low: values.map((own) => own[0]), high: values.map((own) => own.at(-1)) };
}
