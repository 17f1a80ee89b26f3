// The only file of an empty project, which tsc compiles as an ES module or as CommonJS.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { test } from "node:test";
import { Activity, Client } from "@reprise-run/durabletask";
import { DevNode } from "@reprise-run/durabletask/testing";

test("import and require give the same classes", async () => {
  const required = createRequire(resolve("package.json"))("@reprise-run/durabletask") as object;
  const imported: Record<string, unknown> = await import("@reprise-run/durabletask");
  assert.ok("Worker" in required);
  for (const [name, value] of Object.entries(required)) assert.equal(imported[name], value, name);
});

test("an orchestration runs", async () => {
  const Double = new Activity<number, number>("double");
  const node = await DevNode.start();
  try {
    assert.ok(node.client instanceof Client);
    await node.startWorker((worker) => worker.bind(Double, (_, n) => 2 * n).addNamedOrchestrator("doubles", (o) => Double.call(o, 21)));
    await node.client.startAndRaise("doubles", "a", "go", null);
    assert.equal((await node.client.waitForOrchestrationCompletion("a"))?.serializedOutput, "42");
  } finally {
    await node.stop();
  }
});
