// The time slider, over a strip of what the nodes did, with the faults marked.

import { h, onResize, setText, themeColour, update } from "./dom.js";
import * as format from "./format.js";
import { STATES, tally } from "./nodes.js";

const STEPS = 500;
const STEP_MS = 80;
/** Above this many nodes the strip shows the shares of the states instead of a lane for each node. */
const LANES_MAX = 32;
const RECOVERIES = new Set(["restart", "join", "link_up", "heal", "back"]);
const toneOf = (event) => (RECOVERIES.has(event.kind) ? "computing" : "lost");

export class Player {
  history = { frames: [], events: [] };
  /** The time shown, or null to follow the run. */
  time = null;
  end = 0;
  tallies = new WeakMap();

  constructor(onchange) {
    this.onchange = onchange;
    const oninput = () => this.#jump(this.slider.valueAsNumber < STEPS ? (this.slider.value / STEPS) * this.end : null);
    this.slider = h("input", { type: "range", max: STEPS, "aria-label": "Time", oninput });
    this.play = h("button", { class: "primary", onclick: () => this.#toggle() });
    this.latest = h("button", { onclick: () => this.#jump(null) });
    this.speed = h(
      "select",
      { "aria-label": "Speed" },
      [0.25, 1, 4].map((value) => h("option", { value, selected: value === 1 }, `${value}×`)),
    );
    [this.clock, this.note] = [h("span", { class: "push muted" }), h("p", { class: "note" })];
    [this.strip, this.marks] = [
      h("canvas", { "aria-hidden": true }),
      h("div", { class: "marks", "aria-hidden": true }),
    ];
    this.faults = h("div", { class: "faults", role: "group", "aria-label": "Faults" });
    const controls = h("div", { class: "bar" }, this.play, this.speed, this.latest, this.clock);
    this.element = h(
      "div",
      { hidden: true },
      this.marks,
      h("div", { class: "track" }, this.strip, this.slider),
      controls,
      this.faults,
      this.note,
    );
    onResize(this.strip, () => this.redraw());
  }

  setHistory(history) {
    const { frames, events, events_omitted, cut } = history;
    if (!frames.every((frame) => typeof frame.states === "string")) throw new Error("a frame has no states");
    const button = (event, i) =>
      h(
        "button",
        { class: toneOf(event), "data-key": `${i}`, onclick: () => this.#jumpTo(event) },
        h("b", {}, format.time(event.time_s)),
        ` ${event.text}`,
      );
    update(this.faults, events.map(button));
    setText(
      this.note,
      cut
        ? `The timeline has ${cut}.`
        : events_omitted
          ? `${format.plural(events_omitted, "more fault")} not shown.`
          : "",
    );
    this.history = history;
  }

  follow(tree, now, isRunning) {
    const before = [this.tree, this.drawn, this.end];
    const last = this.history.frames.at(-1);
    this.now = typeof now?.states === "string" ? now : last;
    Object.assign(this, {
      tree,
      isRunning,
      drawn: this.history,
      end: Math.max(this.now?.time_s ?? 0, last?.time_s ?? 0),
    });
    this.element.hidden = !last;
    if ([this.tree, this.drawn, this.end].some((value, i) => value !== before[i])) this.redraw();
    this.#show();
  }

  close() {
    clearInterval(this.timer);
    this.timer = null;
  }

  #jump(time) {
    this.close();
    this.time = time;
    this.#show();
  }

  /** The first frame from the event on shows its effect. */
  #jumpTo(event) {
    this.#jump(this.history.frames.find((frame) => frame.time_s >= event.time_s)?.time_s ?? null);
  }

  #toggle() {
    if (this.timer) return this.#jump(this.time);
    this.time ??= 0;
    this.timer = setInterval(() => {
      this.time += (this.end / STEPS) * this.speed.value;
      if (this.time >= this.end) this.#jump(null);
      else this.#show();
    }, STEP_MS);
    this.#show();
  }

  #show() {
    const { time, end, history } = this;
    const frame =
      time == null ? this.now : (history.frames.findLast((frame) => frame.time_s <= time) ?? history.frames[0]);
    this.slider.value = time == null ? STEPS : (STEPS * time) / end;
    this.slider.setAttribute("aria-valuetext", format.time(time ?? end));
    setText(this.play, this.timer ? "Pause" : "Play");
    setText(this.latest, this.isRunning ? "Live" : "End");
    this.latest.setAttribute("aria-pressed", time == null);
    const commit = frame?.commits == null ? "" : `commit ${format.count(frame.commits)} · `;
    setText(this.clock, `${commit}${format.time(time ?? end)} of ${format.time(end)}`);
    this.onchange(time, frame?.states ?? "");
  }

  redraw() {
    if (!this.tree || !this.end) return;
    const { strip, end, history } = this;
    const mark = (event) =>
      h("i", {
        class: toneOf(event),
        title: event.text,
        style: { left: `${Math.min(100, (100 * event.time_s) / end)}%` },
        onclick: () => this.#jumpTo(event),
      });
    update(this.marks, history.events.map(mark));
    [strip.width, strip.height] = [strip.clientWidth * devicePixelRatio, strip.clientHeight * devicePixelRatio];
    const context = strip.getContext("2d");
    const colours = {
      c: themeColour("computing"),
      s: themeColour("sending"),
      w: themeColour("line"),
      l: themeColour("lost"),
    };
    const x = (time) => Math.round((strip.width * time) / end);
    history.frames.forEach((frame, i) => {
      const [left, right] = [x(frame.time_s), x(history.frames[i + 1]?.time_s ?? end)];
      let top = 0;
      for (const [letter, share, gap] of this.#bands(frame)) {
        const bottom = top + share * strip.height;
        context.fillStyle = colours[letter] ?? "transparent";
        context.fillRect(left, Math.round(top), right - left, Math.round(bottom) - Math.round(top) - gap);
        top = bottom;
      }
    });
  }

  /** A frame's column of the strip, from the top: each band's state, share of the height and gap. */
  #bands(frame) {
    const { members } = this.tree.top;
    if (members.length <= LANES_MAX) return members.map((index) => [frame.states[index], 1 / members.length, 1]);
    if (!this.tallies.has(frame)) this.tallies.set(frame, tally(members, frame.states));
    return Object.keys(STATES)
      .reverse()
      .map((letter) => [letter, this.tallies.get(frame)[letter] / members.length, 0]);
  }
}
