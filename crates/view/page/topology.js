// Draws the nodes in their states.

import { bottleneck } from "./bottleneck.js";
import { h, onResize, setText, svg, update } from "./dom.js";
import { count } from "./format.js";
import { layout } from "./layout.js";
import { STATES, tally } from "./nodes.js";

// Each state has a symbol, so that colour is never the only cue.
const SYMBOLS = {
  c: "M-7 0h3l2.5-6 3 12L4 0h3",
  s: "M-6 0H6M1-5l5 5-5 5",
  w: "M-3-5V5M3-5V5",
  l: "M-5-5 5 5M5-5-5 5",
  i: "M0 0h0",
};
const compact = new Intl.NumberFormat("en", { notation: "compact" });

function shape(isServer) {
  return isServer
    ? svg("rect", { class: "shape", x: -15, y: -15, width: 30, height: 30, rx: 8 })
    : svg("circle", { class: "shape", r: 14 });
}

/** Numbered names differ at their ends, so the middle is what gets cut. */
function caption(name, { room, isAbove }) {
  const fits = Math.floor(room / 6.6);
  const text =
    name.length > fits ? `${name.slice(0, Math.floor(fits / 3))}…${name.slice(Math.floor(fits / 3) + 1 - fits)}` : name;
  return svg("text", { class: "name", y: isAbove ? -24 : 33 }, text);
}

function single(node) {
  const symbol = svg("path", { class: "symbol" });
  const paint = (states) => {
    symbol.setAttribute("d", SYMBOLS[states[node.index]] ?? SYMBOLS.i);
    return `${node.name}: ${STATES[states[node.index]] ?? "unknown"}`;
  };
  return { attributes: { role: "img" }, parts: [shape(node.isServer), symbol], paint };
}

/** A ring with the shares of the members' states, around the state of their server. */
function cluster(node, open) {
  const arcs = Object.values(STATES).map((state) => svg("circle", { class: `arc ${state}`, r: 18, pathLength: 100 }));
  const paint = (states) => {
    const counts = Object.entries(tally(node.members, states));
    // One lost worker among thousands must still be visible.
    const weights = counts.map(([, n]) => n && Math.max(n, node.members.length / 20));
    const total = weights.reduce((a, b) => a + b) || 1;
    let start = 0;
    weights.forEach((weight, i) => {
      arcs[i].setAttribute("stroke-dasharray", `0 ${start} ${(100 * weight) / total} 200`);
      start += (100 * weight) / total;
    });
    const own = states[node.index] ? ` (${STATES[states[node.index]]})` : "";
    return `${node.name}${own}: ${counts
      .filter(([, n]) => n)
      .map(([letter, n]) => `${count(n)} ${STATES[letter]}`)
      .join(", ")}`;
  };
  const onkeydown = (event) => {
    if (event.key !== "Enter" && event.key !== " ") return;
    event.preventDefault();
    open();
  };
  const size = svg("text", { class: "size", y: 3.5 }, compact.format(node.members.length));
  return {
    attributes: { role: "button", tabindex: 0, onclick: open, onkeydown },
    parts: [shape(false), ...arcs, size],
    paint,
  };
}

function legendItem([letter, n]) {
  const icon = svg(
    "svg",
    { class: STATES[letter], viewBox: "-15 -15 30 30", width: 16, "aria-hidden": true },
    shape(false),
    svg("path", { class: "symbol", d: SYMBOLS[letter] }),
  );
  return h("li", {}, icon, STATES[letter], h("b", {}, count(n)));
}

export class Topology {
  states = "";
  legend = h("ul", { class: "legend push" });
  sentence = h("p", { class: "bottleneck" });
  trail = h("nav", { class: "bar", "aria-label": "Open clusters" });
  drawing = svg("svg", { class: "topology", role: "group", "aria-label": "Nodes" });
  element = h("div", {}, this.sentence, this.trail, this.drawing);

  constructor() {
    onResize(this.element, () => this.tree && this.width !== this.element.clientWidth && this.#draw());
  }

  setTree(tree) {
    this.tree = tree;
    this.path = [tree.top.children.length === 1 && !tree.hasPeers ? tree.top.children[0] : tree.top];
    this.#draw();
  }

  show(states, cause) {
    if (states === this.states && cause?.clause === this.cause?.clause) return;
    Object.assign(this, { states, cause });
    if (this.tree) this.#paint();
  }

  #open(path) {
    this.path = path;
    this.#draw();
    (this.trail.lastChild ?? this.drawing.querySelector("[tabindex]"))?.focus({ preventScroll: true });
  }

  #draw() {
    this.width = this.element.clientWidth;
    const { places, edges, box, height } = layout(this.tree, this.path.at(-1), Math.max(200, this.width));
    this.edges = edges.map(({ child, path }) => ({ child, element: svg("path", { class: "edge", d: path }) }));
    this.marks = [...places].map(([node, place]) => {
      const { attributes, parts, paint } = place.isCluster
        ? cluster(node, () => this.#open([...this.path, node]))
        : single(node);
      const halo = svg("circle", { class: "halo", r: place.isCluster ? 25 : 22 });
      const element = svg(
        "g",
        { ...attributes, transform: `translate(${place.x} ${place.y})` },
        svg("title"),
        halo,
        parts,
        caption(node.name, place),
      );
      return { node, place, element, paint };
    });
    this.drawing.setAttribute("height", height);
    this.drawing.replaceChildren(
      svg("rect", { class: "box", rx: 12, ...box }),
      ...[...this.edges, ...this.marks].map((item) => item.element),
    );
    const back = (node, i) => h("button", { onclick: () => this.#open(this.path.slice(0, i + 1)) }, `← ${node.name}`);
    this.trail.replaceChildren(...this.path.slice(0, -1).map(back));
    this.#paint();
  }

  #paint() {
    const { tree, states, cause } = this;
    const { sentence, culprits } = bottleneck(tree, states, cause);
    const leadsToCulprit = (node) => culprits.some((index) => index === node.index || node.members.includes(index));
    const classes = (node, isCulprit) => `${STATES[states[node.index]] ?? "idle"}${isCulprit ? " culprit" : ""}`;
    setText(this.sentence, sentence);
    update(this.legend, states && Object.entries(tally(tree.top.members, states)).map(legendItem));
    for (const { node, place, element, paint } of this.marks) {
      element.setAttribute(
        "class",
        classes(node, place.isCluster ? leadsToCulprit(node) : culprits.includes(node.index)),
      );
      setText(element.firstChild, paint(states));
    }
    for (const { child, element } of this.edges) {
      if (child) element.setAttribute("class", `edge ${classes(child, leadsToCulprit(child))}`);
    }
  }
}
