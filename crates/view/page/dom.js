// Builds elements. Strings only ever become text nodes or attribute values, never markup.

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
    else if (name === "style") Object.assign(element.style, value);
    else if (value != null && value !== false) element.setAttribute(name, value);
  }
  element.append(...children.flat().filter(Boolean));
  return element;
}

export const h = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);

export const svg = (tag, attributes = {}, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

/** Leaves equal text alone, so that a selection survives and a screen reader stays quiet. */
export function setText(element, text) {
  if (element.textContent !== (text ?? "")) element.textContent = text ?? "";
}

/** Replaces the children that differ. Keyboard focus stays on the element with the same `data-key`. */
export function update(parent, ...children) {
  const wanted = children.flat().filter(Boolean);
  const key = parent.contains(document.activeElement) && document.activeElement.dataset.key;
  wanted.forEach((child, index) => {
    const old = parent.children[index];
    if (!old) parent.append(child);
    else if (!old.isEqualNode(child)) old.replaceWith(child);
  });
  while (parent.children.length > wanted.length) parent.lastChild.remove();
  if (key) parent.querySelector(`[data-key="${CSS.escape(key)}"]`)?.focus({ preventScroll: true });
}

/** Waits for the next frame, because a change of size inside the observer is reported as an error. */
export function onResize(element, draw) {
  new ResizeObserver(() => requestAnimationFrame(draw)).observe(element);
}

export const themeColour = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);
export const badge = (state) => h("span", { class: `badge ${state}` }, state);
export const swatch = (background) => h("i", { class: "swatch", style: { background } });
export const card = (title, tools, ...children) =>
  h(
    "section",
    { class: "card", "aria-label": title },
    h("div", { class: "bar" }, h("h2", {}, title), tools),
    ...children,
  );
