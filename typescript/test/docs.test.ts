// Runs the programs of the tutorial and the README, as they are written.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtempDisposable, readFile, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { promisify } from "node:util";
import { Orchestrator, Stream } from "@reprise-run/sdk";
import { z } from "zod";
import { binary, startNode } from "./support.ts";

const root = join(import.meta.dirname, "..");
const project = await mkdtempDisposable(join(tmpdir(), "reprise-"));
const node = await startNode();
after(() => Promise.all([project.remove(), node[Symbol.asyncDispose]()]));

await mkdir(join(project.path, "node_modules/@reprise-run"), { recursive: true });
await symlink(root, join(project.path, "node_modules/@reprise-run/sdk"));
for (const name of ["zod", "@types"]) await symlink(join(root, "node_modules", name), join(project.path, "node_modules", name));
await writeFile(join(project.path, "package.json"), '{"type": "module"}');
for (const page of ["../docs/develop/typescript.md", "README.md", "../README.md"]) {
  for (const [, code = "", name = ""] of (await readFile(join(root, page), "utf8")).matchAll(/^```ts\n(\/\/ (\S+\.ts)\n.*?)^```/gms)) {
    await writeFile(join(project.path, name), code);
  }
}

const options = { cwd: project.path, env: { ...process.env, REPRISE_ADDRESS: node.address, NODE_TEST_CONTEXT: undefined } };
const run = async (program: string, ...args: string[]) => (await promisify(execFile)(program, args, options)).stdout;
const tsc = (...args: string[]) => run(process.execPath, join(root, "node_modules/@typescript/native/bin/tsc"), "--strict", "--types", "node", "--lib", "esnext", ...args);

function startWorker() {
  const worker = spawn(process.execPath, ["worker.ts"], { ...options, stdio: "ignore" });
  const closed = once(worker, "close");
  return {
    async [Symbol.asyncDispose]() {
      worker.kill("SIGKILL");
      await closed;
    },
  };
}

test("the programs have the right types", async () => {
  await tsc("--noEmit", "--module", "nodenext", "--allowImportingTsExtensions", "--skipLibCheck", "worker.ts", "ask.ts", "agent.test.ts", "hello.ts", "fulfil.ts");
});

test("the README's program greets", async () => {
  assert.equal(await run(process.execPath, "hello.ts"), "Hello, Ada!\n");
});

test("the tutorial's agent survives the death of its worker", async () => {
  // The run must exist before this test reads its stream. The program then joins it.
  await node.client.start(new Orchestrator("agent", { input: z.string() }), "run-1", "Please refund order 7", { once: true });
  const asked = run(process.execPath, "ask.ts", "run-1");
  {
    await using _ = startWorker();
    for await (const change of node.client.read("run-1", new Stream("output", { item: z.string() }))) {
      if (!change.retract && change.value.includes("approval-0")) break;
    }
  }
  await using _ = startWorker();
  await run(binary, "raise", "run-1", "approval-0", "--data", "true");
  assert.match(await asked, /Waiting for approval-0\nOrder 7 is refunded.*\nResult: Order 7 is refunded/);
});

test("the tutorial's test passes", async () => {
  assert.match(await run(process.execPath, "--test", "--test-reporter=tap"), /^# pass 1$/m);
});

test("compiled CommonJS names the line of its source", async () => {
  await writeFile(join(project.path, "careless.cts"), `import { Orchestrator } from "@reprise-run/sdk";
    import { TestNode } from "@reprise-run/sdk/testing";
    const [node, Main] = [new TestNode(), new Orchestrator("main")];
    node.bind(Main, (o) => { void o.sleep("1h"); });
    node.run(Main).catch(console.log);`);
  await tsc("--module", "nodenext", "--sourceMap", "--skipLibCheck", "careless.cts");
  assert.match(await run(process.execPath, "--enable-source-maps", "careless.cjs"), /careless\.cts:4\b/);
});

test("a release is named by its code", async () => {
  const releaseOf = async (comment: string) => {
    const name = `build-${comment}-${crypto.randomUUID()}`;
    await writeFile(join(project.path, "extra.ts"), `// ${comment}`);
    await writeFile(join(project.path, "named.ts"), `import "./extra.ts";
      import { Activity, Client, Worker } from "@reprise-run/sdk";
      await using worker = new Worker({ name: process.argv[2] });
      worker.bind(new Activity("named"), () => undefined);
      await worker.start();
      await using client = new Client();
      console.log(JSON.stringify(await client.do("ListWorkers", {})));`);
    const { workers } = JSON.parse(await run(process.execPath, "named.ts", name)) as { workers: { name: string; go: { program: string } }[] };
    return workers.find((worker) => worker.name === name)?.go.program;
  };
  const first = await releaseOf("one");
  assert.match(first ?? "", /^[0-9a-f]{64}$/);
  assert.equal(await releaseOf("one"), first);
  assert.notEqual(await releaseOf("two"), first);
});
