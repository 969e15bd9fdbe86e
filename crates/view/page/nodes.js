// The nodes of a run as a tree. A frame has one letter of `STATES` for each node.

export const STATES = { c: "computing", s: "sending", w: "waiting", l: "lost", i: "idle" };

/** `top` stands above the roots. `members` are the indices of everything below a node. */
export function treeOf({ names, roles, parents, links }) {
  const nodes = names.map((name, index) => ({ name, index, isServer: roles[index] === "s", children: [] }));
  const top = { name: "all nodes", children: [] };
  for (const node of nodes) (nodes[parents[node.index]] ?? top).children.push(node);
  const gather = (node) => (node.members = node.children.flatMap((child) => [child.index, ...gather(child)]));
  gather(top);
  return { nodes, top, links, hasPeers: roles.includes("p") };
}

/** How many of the members are in each state. */
export function tally(members, states) {
  const counts = { c: 0, s: 0, w: 0, l: 0, i: 0 };
  for (const index of members) if (states[index] in counts) counts[states[index]]++;
  return counts;
}
