// Runs the built site's own search worker without a browser: `node search.js SITE TERM...` prints each term's pages, best first.
const fs = require("fs");
const vm = require("vm");

const [site, ...terms] = process.argv.slice(2);
const workers = `${site}/assets/javascripts/workers`;
const script = fs.readdirSync(workers).find((name) => /^search.*\.js$/.test(name));

let listener, answer;
const scope = {
  console,
  addEventListener: (_, added) => (listener = added),
  postMessage: (message) => (answer = message.data),
};
scope.self = scope;
vm.runInNewContext(fs.readFileSync(`${workers}/${script}`, "utf8"), scope);

const [SETUP, QUERY] = [0, 2];
(async () => {
  const index = JSON.parse(fs.readFileSync(`${site}/search/search_index.json`, "utf8"));
  await listener({ data: { type: SETUP, data: { ...index, options: {} } } });
  const found = {};
  for (const term of terms) {
    await listener({ data: { type: QUERY, data: term } });
    found[term] = answer.items.map((sections) => sections[0].location.split(".html")[0]);
  }
  console.log(JSON.stringify(found));
})();
