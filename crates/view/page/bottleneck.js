// Says what the critical path passes through at a moment. Without a path it only says who is busy.

import { count } from "./format.js";
import { STATES } from "./nodes.js";

const list = new Intl.ListFormat("en-GB");
const are = (nodes) => (nodes.length === 1 ? "is" : "are");

function named(nodes, noun) {
  if (nodes.length <= 3) return list.format(nodes.map((node) => node.name));
  const servers = nodes.filter((node) => node.isServer).length;
  return `${count(nodes.length)} ${servers === nodes.length ? "servers" : servers ? "nodes" : noun}`;
}

const PIECES = {
  compute: (node) => `The run waits for ${node}, which is computing`,
  link: (from, to) => `The run waits for a message from ${from} to ${to}`,
  wait: (node) => `${node} is waiting for a deadline or a lost node`,
};

/** The clause for a time, or for the whole run if that is null, and the names that it singles out. */
export function causeAt(diagnosis, time) {
  if (!diagnosis) return null;
  const [, kind, from, to] = (time != null && diagnosis.pieces.find(([end]) => end >= time)) || [];
  if (!kind) return { clause: `Bottleneck: ${diagnosis.summary}`, names: [] };
  return { clause: PIECES[kind](from, to), names: [from, to] };
}

/** The sentence, and the indices of the nodes that it singles out. */
export function bottleneck(tree, states, cause) {
  if (!states && !cause) return { sentence: "No node states are recorded.", culprits: [] };
  const whoIs = (letter) => {
    const nodes = tree.nodes.filter((node) => states[node.index] === letter);
    return nodes.length ? `${named(nodes, tree.hasPeers ? "peers" : "workers")} ${are(nodes)} ${STATES[letter]}` : [];
  };
  const clauses = [cause?.clause ?? ["c", "s"].flatMap(whoIs), whoIs("l")].flat();
  const culprits = tree.nodes.filter((node) => cause?.names.includes(node.name)).map((node) => node.index);
  return { sentence: `${clauses.join("; ") || "No node is computing or sending"}.`, culprits };
}
