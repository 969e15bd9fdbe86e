// Places the part of a tree that fits a width. A node whose children are left out stands for its cluster.

const CELL_WIDTH = 62;
const LEVEL_HEIGHT = 92;
const ROW_HEIGHT = 66;
const TOP = 42;
const GRID_ROWS_MAX = 5;

/** Returns `places` (a map from nodes to positions), `edges`, `height` and perhaps a `box` around a grid. */
export function layout(tree, focus, width) {
  const perRow = Math.max(3, Math.floor(width / CELL_WIDTH));
  if (tree.hasPeers && focus === tree.top && focus.children.length <= 2 * perRow + 2) return ring(tree, width);
  return focus.children.length > perRow ? grid(focus, width, perRow - 1) : levels(focus, width, perRow);
}

function ring({ nodes, links }, width) {
  const [across, down] = [Math.min(width / 2 - 40, 60 + 14 * nodes.length), Math.max(100, 12 * nodes.length)];
  const place = (node) => {
    const angle = (2 * Math.PI * node.index) / nodes.length;
    return {
      x: width / 2 + across * Math.sin(angle),
      y: TOP + down * (1 - Math.cos(angle)),
      room: 80,
      isAbove: Math.cos(angle) > 0.9,
    };
  };
  const places = new Map(nodes.map((node) => [node, place(node)]));
  const point = (index) => `${places.get(nodes[index]).x} ${places.get(nodes[index]).y}`;
  return { places, edges: links.map(([a, b]) => ({ path: `M${point(a)}L${point(b)}` })), height: 2 * (TOP + down) };
}

function levels(focus, width, perRow) {
  let [leaves, depth] = [focus.children, 1];
  while (leaves.some((node) => node.children.length)) {
    const next = leaves.flatMap((node) => (node.children.length ? node.children : [node]));
    if (next.length > perRow) break;
    [leaves, depth] = [next, depth + 1];
  }
  const [places, edges, room] = [new Map(), [], Math.min(140, width / leaves.length)];
  const top = focus.index == null ? TOP - LEVEL_HEIGHT : TOP;
  const visit = (node, level) => {
    const [slot, y] = [leaves.indexOf(node), top + level * LEVEL_HEIGHT];
    if (slot >= 0) {
      return places.set(node, {
        x: width / 2 + (slot - (leaves.length - 1) / 2) * room,
        y,
        room,
        isCluster: node.children.length > 0,
      });
    }
    node.children.forEach((child) => visit(child, level + 1));
    if (node.index == null) return;
    const below = node.children.map((child) => places.get(child));
    const x = below.length ? (below[0].x + below.at(-1).x) / 2 : width / 2;
    places.set(node, { x, y, room: room * Math.max(1, below.length), isAbove: true });
    below.forEach((to, i) =>
      edges.push({
        child: node.children[i],
        path: `M${to.x} ${to.y}V${to.y - 20}C${to.x} ${y + 36} ${x} ${y + 56} ${x} ${y + 14}`,
      }),
    );
  };
  visit(focus, 0);
  return { places, edges, height: top + depth * LEVEL_HEIGHT + 44 };
}

/** Bundles siblings by tens, hundreds and so on, until there are few enough. */
function bundled(nodes, most) {
  let size = 1;
  while (nodes.length > size * most) size *= 10;
  if (size === 1) return nodes;
  return Array.from({ length: Math.ceil(nodes.length / size) }, (_, i) => {
    const children = nodes.slice(i * size, (i + 1) * size);
    const [first, last] = [children[0].name, children.at(-1).name];
    const stem = first.replace(/\d+$/, "");
    const name = `${first}–${last.startsWith(stem) ? last.slice(stem.length) : last}`;
    return { name, children, members: children.flatMap((node) => [node.index, ...node.members]) };
  });
}

function grid(focus, width, perRow) {
  const nodes = bundled(focus.children, perRow * GRID_ROWS_MAX);
  // The names of bundles need more room.
  const rows = Math.ceil(nodes.length / (nodes === focus.children ? perRow : Math.ceil(perRow * 0.6)));
  const columns = Math.ceil(nodes.length / rows);
  const room = (width - 16) / columns;
  const box = { x: 1, y: focus.index == null ? 4 : TOP + 44, width: width - 2, height: rows * ROW_HEIGHT + 14 };
  const place = (node, i) => ({
    x: 8 + ((i % columns) + 0.5) * room,
    y: box.y + 32 + Math.floor(i / columns) * ROW_HEIGHT,
    room,
    isCluster: node.children.length > 0,
  });
  const [places, edges] = [new Map(nodes.map((node, i) => [node, place(node, i)])), []];
  if (focus.index != null) {
    places.set(focus, { x: width / 2, y: TOP, room: width, isAbove: true });
    edges.push({ path: `M${width / 2} ${TOP}V${box.y}` });
  }
  return { places, edges, box, height: box.y + box.height + 6 };
}
