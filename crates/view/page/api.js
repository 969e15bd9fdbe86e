// Requests and addresses.

/** The server has answered, and says what is wrong with a run. */
export class Problem extends Error {}

export async function get(part, id = "") {
  const response = await fetch(`api/${part}?${new URLSearchParams({ id })}`);
  const text = await response.text();
  let answer;
  try {
    answer = JSON.parse(text);
  } catch {
    throw new Problem(response.ok ? `live/${part}.json is damaged` : text);
  }
  if (answer?.error) throw new Problem(answer.error);
  return answer;
}

/** Fetches a part only when its stamp has changed. A damaged part gets a `problem`, and does not hold up the others. */
export function cachedPart(part, id, onchange = () => {}) {
  return {
    stamp: "",
    async refresh(stamp) {
      if (!stamp || stamp === this.stamp) return false;
      const answer = await get(part, id).catch((error) => (error instanceof Problem ? error : Promise.reject(error)));
      try {
        if (answer instanceof Problem) throw answer;
        if (answer) onchange(answer);
        Object.assign(this, { value: answer, problem: null });
      } catch (error) {
        this.problem = error instanceof Problem ? error.message : `the ${part} cannot be shown: ${error.message}`;
      }
      this.stamp = stamp;
      return true;
    },
  };
}

export const linkTo = ({ kind, id }) =>
  kind === "search" ? reportOf([id]) : `#${new URLSearchParams({ [kind === "study" ? "study" : "run"]: id })}`;
export const reportOf = (ids) => `report?${new URLSearchParams(ids.map((id) => ["id", id]))}`;
export const route = () => new URLSearchParams(location.hash.slice(1));

/** Keeps a choice in the address, for reloads, bookmarks and the back button. */
export function remember(key, values) {
  const fields = route();
  fields.delete(key);
  for (const value of values) fields.append(key, value);
  history.replaceState(null, "", `#${fields}`);
}
