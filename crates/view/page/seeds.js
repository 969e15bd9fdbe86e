// A study's runs grouped by their levels: their order, and a band over the seeds.

const BAND_POINTS = 200;
/** The first that any run has decides. Times count by their logarithm, as in the study's answer. */
const MEASURES = [
  { key: "time_to_target_s", cost: Math.log },
  { key: "score", cost: (score, run) => (run.objective.better === "higher" ? -score : score) },
  { key: "time_s", cost: Math.log },
];

const ascending = (a, b) => (a > b) - (a < b);
const mean = (values) => values.reduce((sum, value) => sum + value) / values.length;

export const levelsOf = (run, study) =>
  (study.axes ?? [])
    .filter((axis) => axis.name !== "seeds.hardware")
    .map((axis) => run.settings[axis.name])
    .join(", ");

/** The groups, best first. A run that failed or missed the target counts as worst. */
export function ranked({ runs, study }) {
  const hasEnded = (run) => ["finished", "failed"].includes(run.state);
  const measure = MEASURES.find(({ key }) => runs.some((run) => hasEnded(run) && run[key] != null)) ?? MEASURES[0];
  const cost = (run) => (run.state === "failed" || run[measure.key] == null ? Infinity : measure.cost(run[measure.key], run));
  const byLevels = new Map(runs.map((run) => [levelsOf(run, study), []]));
  for (const run of runs) byLevels.get(levelsOf(run, study)).push(run);
  const groups = [...byLevels].map(([label, runs]) => {
    const costs = runs.filter(hasEnded).map(cost);
    return { label, runs, cost: costs.length ? mean(costs) : Infinity };
  });
  return groups.sort((a, b) => ascending(a.cost, b.cost));
}

/** The mean, least and greatest of several lines. Each keeps its last value until its next, and after its end. */
export function band(lines) {
  if (lines.length === 1) return lines[0];
  const start = Math.max(...lines.map((line) => line.x[0]));
  const all = [...new Set(lines.flatMap((line) => line.x))].filter((at) => at >= start).sort(ascending);
  const x = all.filter((_, i) => i % Math.ceil(all.length / BAND_POINTS) === 0 || i === all.length - 1);
  const values = x.map((at) => lines.map((line) => line.y[line.x.findLastIndex((own) => own <= at)]).sort(ascending));
  return { x, y: values.map(mean), low: values.map((own) => own[0]), high: values.map((own) => own.at(-1)) };
}
