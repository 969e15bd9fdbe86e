// Says who is waiting for whom, by following the waiting servers down to the busy nodes.

import { count } from "./format.js";
import { STATES } from "./nodes.js";

const list = new Intl.ListFormat("en-GB");
const are = (nodes) => (nodes.length === 1 ? "is" : "are");

function named(nodes, noun) {
  if (nodes.length <= 3) return list.format(nodes.map((node) => node.name));
  const servers = nodes.filter((node) => node.isServer).length;
  return `${count(nodes.length)} ${servers === nodes.length ? "servers" : servers ? "nodes" : noun}`;
}

function activity(nodes, states) {
  const computing = nodes.filter((node) => states[node.index] === "c").length;
  if (computing % nodes.length === 0) return `, which ${are(nodes)} ${STATES[states[nodes[0].index]]}`;
  return ` (${count(computing)} computing, ${count(nodes.length - computing)} sending)`;
}

function busyBelow(node, states) {
  return node.children.flatMap((child) => {
    const state = states[child.index];
    if (state === "l") return [];
    return (state === "c" || state === "s" ? [child] : []).concat(busyBelow(child, states));
  });
}

function amongPeers(tree, states) {
  const busy = busyBelow(tree.top, states);
  const waiting = tree.nodes.filter((node) => states[node.index] === "w");
  if (!busy.length) return ["No peer is computing or sending", []];
  const neighbours = new Set(tree.links.filter((link) => link.some((index) => states[index] === "w")).flat());
  const awaited = busy.filter((node) => neighbours.has(node.index));
  if (!awaited.length) return [`The pace is set by ${named(busy, "peers")}${activity(busy, states)}`, busy];
  return [
    `${named(waiting, "peers")} ${are(waiting)} waiting for ${named(awaited, "peers")}${activity(awaited, states)}`,
    awaited,
  ];
}

function inHierarchy(tree, states) {
  const root = tree.top.children[0];
  const state = states[root.index];
  if (state === "l") return ["Training has no global server", [root]];
  const busy = busyBelow(tree.top, states).filter((node) => node !== root);
  // What a server sends may be a mere acknowledgement, which must not hide a straggler.
  if (state === "c" || (state === "s" && !busy.length)) {
    const waiting = tree.nodes.filter((node) => states[node.index] === "w");
    const meanwhile = waiting.length ? ` while ${named(waiting, "workers")} ${are(waiting)} waiting` : "";
    return [`${root.name} is ${STATES[state]}${meanwhile}`, [root]];
  }
  if (!busy.length) return [`${root.name} is ${STATES[state]}, and no node is computing or sending`, []];
  const branches = root.children.filter((child) => busyBelow({ children: [child] }, states).length);
  const through =
    branches.length === 1 && !busy.includes(branches[0]) ? `${branches[0].name}, and ${branches[0].name} for ` : "";
  const subject = `${root.name} is ${state === "s" ? "sending and " : ""}waiting`;
  return [`${subject} for ${through}${named(busy, "workers")}${activity(busy, states)}`, busy];
}

/** The sentence, and the indices of the nodes that it singles out. */
export function bottleneck(tree, states) {
  if (!states) return { sentence: "No node states are recorded.", culprits: [] };
  const [clause, busy] = (tree.hasPeers ? amongPeers : inHierarchy)(tree, states);
  const lost = tree.nodes.filter((node) => states[node.index] === "l");
  const losses = lost.length ? `; ${named(lost, tree.hasPeers ? "peers" : "workers")} ${are(lost)} lost` : "";
  return { sentence: `${clause}${losses}.`, culprits: busy.length <= 3 ? busy.map((node) => node.index) : [] };
}
