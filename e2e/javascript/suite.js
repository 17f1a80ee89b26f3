// Runs the cases in the files that the arguments name. TestCases starts this program.
//
// A file exports tables of cases by name: "cases" run at the same time, each in a task hub of its
// own. "slowCases" join them on request. "killingCases" run afterwards, one at a time.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Hub } from "./hub.js";

const files = await Promise.all(process.argv.slice(2).map((file) => import(`./${file}`)));
const wanted = new RegExp(process.env.CASES, "i");

async function runIn(hub, t, run) {
  t.after(() => {
    const errors = hub.streams.flatMap((stream) => stream.error?.message ?? []);
    if (!t.passed) [`task hub ${hub.name}`, ...hub.log, ...errors].forEach((line) => t.diagnostic(line));
    hub.close();
  });
  await run(hub);
  for (const stream of hub.streams) assert.ifError(stream.error);
}

// A case that answers by hand must pass both with and without repeated deliveries, which stalls cause only rarely.
async function runCase(t, run) {
  const hub = new Hub();
  await runIn(hub, t, run);
  if (hub.streams.length === 0) return;
  await t.test("also if each first answer is lost", (t) => runIn(Object.assign(new Hub(), { losesAnswers: true }), t, run));
}

function add(table) {
  for (const [name, run] of files.flatMap((file) => Object.entries(file[table] ?? {}))) {
    if (wanted.test(name)) it(name, { timeout: 200_000 }, (t) => runCase(t, run));
  }
}

describe("on three nodes", { concurrency: 16 }, () => {
  if (process.env.SLOW === "true") add("slowCases");
  add("cases");
});
describe("while nodes are killed", () => add("killingCases"));
