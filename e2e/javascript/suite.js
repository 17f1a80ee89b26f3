// Runs the cases in the files that the arguments name. TestCases starts this program.
//
// A file exports tables of cases by name: "cases" run at the same time, each in a task hub of its
// own. "slowCases" join them on request. "killingCases" run afterwards, one at a time.
import { describe, it } from "node:test";
import { Hub } from "./hub.js";

const files = await Promise.all(process.argv.slice(2).map((file) => import(`./${file}`)));
const wanted = new RegExp(process.env.CASES, "i");

const maxRuns = 3;

// If a node stalls for a second, its work items come again, as the protocol allows. A case that answers by hand expects
// each item once, so it starts anew if it has failed after a second delivery.
async function runCase(t, run) {
  let hub;
  t.after(() => {
    if (!t.passed) [`task hub ${hub.name}`, ...hub.log].forEach((line) => t.diagnostic(line));
    hub.close();
  });
  for (let runs = 1; ; runs++) {
    hub = new Hub();
    try {
      return await run(hub);
    } catch (error) {
      if (!hub.redelivered || runs === maxRuns) throw error;
      t.diagnostic(`starts anew, because an item came twice in ${hub.name}: ${error.message}`);
      hub.close();
    }
  }
}

function add(table) {
  for (const [name, run] of files.flatMap((file) => Object.entries(file[table] ?? {}))) {
    if (wanted.test(name)) it(name, { timeout: maxRuns * 100_000 }, (t) => runCase(t, run));
  }
}

describe("on three nodes", { concurrency: 16 }, () => {
  if (process.env.SLOW === "true") add("slowCases");
  add("cases");
});
describe("while nodes are killed", () => add("killingCases"));
