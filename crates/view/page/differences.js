// The scenario keys in which runs differ.

import { h, swatch } from "./dom.js";

const ROWS_MAX = 200;
const isNested = (value) => value !== null && typeof value === "object";

function flatten(value, path, keys) {
  if (Array.isArray(value) ? value.some(isNested) : isNested(value)) {
    // `model: mlp` and `model: {name: mlp}` mean the same.
    const below = (key) => (!path ? key : key === "name" ? path : `${path}.${key}`);
    for (const [key, inner] of Object.entries(value)) flatten(inner, below(key), keys);
  } else {
    keys.set(path, Array.isArray(value) ? `[${value.join(", ")}]` : String(value));
  }
  return keys;
}

export function differences(runs) {
  const scenarios = runs.map(({ scenario }) => flatten(scenario.levels ?? scenario.value, "", new Map()));
  const keys = [...new Set(scenarios.flatMap((scenario) => [...scenario.keys()]))]
    .filter((key) => key !== "name" && key !== "description")
    .filter((key) => scenarios.some((scenario) => scenario.get(key) !== scenarios[0].get(key)))
    .sort(new Intl.Collator("en", { numeric: true }).compare);
  if (!keys.length) return h("p", { class: "note" }, "The scenarios are the same.");
  const cell = (value) => h("td", { class: value == null && "muted" }, value ?? "default");
  const row = (key) =>
    h(
      "tr",
      {},
      h("th", { scope: "row" }, key),
      scenarios.map((scenario) => cell(scenario.get(key))),
    );
  return h(
    "table",
    { class: "differences" },
    keys.length > ROWS_MAX && h("caption", {}, `The first ${ROWS_MAX} of ${keys.length} keys`),
    h(
      "thead",
      {},
      h(
        "tr",
        {},
        h("th", {}, "Key"),
        runs.map((run) => h("th", {}, swatch(run.colour), run.label)),
      ),
    ),
    h("tbody", {}, keys.slice(0, ROWS_MAX).map(row)),
  );
}
