// Shows the page that the address names, and keeps it up to date.

import { Problem, route } from "./api.js";
import { setText } from "./dom.js";
import { runPage } from "./run.js";
import { runsPage } from "./runs.js";

const [main, connection, themeButton] = ["main", "#connection", "#theme"].map((query) => document.querySelector(query));
const systemIsDark = matchMedia("(prefers-color-scheme: dark)");
let page;

async function open() {
  const fields = route();
  const own = fields.has("run") ? runPage(fields.get("run")) : runsPage(fields.get("study") ?? "");
  if (page) {
    page.close();
    main.focus();
    scrollTo(0, 0);
  }
  page = own;
  main.replaceChildren(own.element);
  while (page === own) {
    const isLive = !document.hidden && (await refresh(own));
    await new Promise((resolve) => setTimeout(resolve, isLive ? 300 : 700));
  }
}

async function refresh(own) {
  try {
    const isLive = await own.refresh();
    setText(connection, "");
    return isLive;
  } catch (error) {
    const stopped = "The viewer does not answer, so this is the last known state. `hcddl view` starts it again.";
    setText(connection, error instanceof Problem ? error.message : stopped);
    if (!(error instanceof Problem)) console.error(error);
    return false;
  }
}

function applyTheme() {
  const theme = localStorage.getItem("theme") ?? (systemIsDark.matches ? "dark" : "light");
  document.documentElement.dataset.theme = theme;
  setText(themeButton, theme === "dark" ? "Light theme" : "Dark theme");
  page?.redraw();
}

themeButton.addEventListener("click", () => {
  const isDark = document.documentElement.dataset.theme !== "dark";
  if (isDark === systemIsDark.matches) localStorage.removeItem("theme");
  else localStorage.setItem("theme", isDark ? "dark" : "light");
  applyTheme();
});
systemIsDark.addEventListener("change", applyTheme);
addEventListener("hashchange", open);

// A cookie holds the token now, so it need not show in the address bar.
history.replaceState(null, "", location.pathname + location.hash);
applyTheme();
open();
