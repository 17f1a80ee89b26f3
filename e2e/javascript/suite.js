// Runs the cases in the files that the arguments name. TestCases starts this program.
//
// A file exports tables of cases by name: "cases" run at the same time, each in a task hub of its
// own. "slowCases" join them on request. "killingCases" run afterwards, one at a time.
import { describe, it } from "node:test";
import { Hub } from "./hub.js";

const files = await Promise.all(process.argv.slice(2).map((file) => import(`./${file}`)));
const wanted = new RegExp(process.env.CASES, "i");

function add(table) {
  for (const [name, run] of files.flatMap((file) => Object.entries(file[table] ?? {}))) {
    if (!wanted.test(name)) continue;
    it(name, { timeout: 120_000 }, async (t) => {
      const hub = new Hub();
      t.after(() => {
        if (!t.passed) [`task hub ${hub.name}`, ...hub.log].forEach((line) => t.diagnostic(line));
        hub.close();
      });
      await run(hub);
    });
  }
}

describe("on three nodes", { concurrency: 16 }, () => {
  if (process.env.SLOW === "true") add("slowCases");
  add("cases");
});
describe("while nodes are killed", () => add("killingCases"));
