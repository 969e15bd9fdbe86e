// Numbers with their units.

const orDash = (format) => (value) => (value == null ? "–" : format(value));
const grouped = new Intl.NumberFormat("en");
const calendar = new Intl.DateTimeFormat("en", {
  month: "short",
  day: "numeric",
  hour: "2-digit",
  minute: "2-digit",
  hourCycle: "h23",
});

const scaled = (base, units) =>
  orDash((value) => {
    const [unit, size] = Object.entries(units).findLast(([, size]) => value >= size) ?? [base, 1];
    return `${+(value / size).toPrecision(3)} ${unit}`;
  });

export const count = orDash(grouped.format);
export const percent = orDash((value) => `${+(100 * value).toFixed(1)}%`);
export const time = scaled("s", { µs: 1e-6, ms: 1e-3, s: 1, min: 60, h: 3600, d: 86400 });
export const bytes = scaled("B", { kB: 1e3, MB: 1e6, GB: 1e9, TB: 1e12 });
export const energy = scaled("J", { kJ: 1e3, MJ: 1e6, GJ: 1e9 });
export const celsius = orDash((value) => `${+value.toFixed(1)} °C`);
export const date = orDash((seconds) => (Math.abs(seconds) < 1e12 ? calendar.format(1000 * seconds) : "–"));
export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;

export const number = orDash((value) => {
  const isExtreme = value !== 0 && (Math.abs(value) < 1e-3 || Math.abs(value) >= 1e6);
  return isExtreme ? (+value.toPrecision(3)).toExponential() : `${+value.toPrecision(4)}`;
});

/** The key, label and format of the figures that every run has. */
export const FIGURES = [
  ["score", "Objective", (score, run) => (score == null ? number(score) : `${run.objective.metric} ${number(score)}`)],
  ["accuracy", "Accuracy", percent],
  ["loss", "Loss", number],
  ["commits", "Commits", count],
  ["time_s", "Time", time],
  ["bytes", "Traffic", bytes],
  ["energy_j", "Energy", energy],
];
