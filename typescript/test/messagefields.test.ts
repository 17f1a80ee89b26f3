// No release drops a field of a message that another one knows.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { ExternalEvent, Orchestrator, unchecked, Update } from "@reprise-run/sdk";
import { startNode } from "./support.ts";

const node = await startNode();
after(() => node[Symbol.asyncDispose]());
const { client } = node;

const program = `
import { ExternalEvent, Orchestrator, Update, Worker } from "@reprise-run/sdk";
import { z } from "zod";
const [address, name, field, made] = process.argv.slice(1);
const vote = z.object({ who: z.string().optional(), lines: z.array(z.object({ n: z.number(), [field]: z.boolean().optional() })).optional() });
const make = () => [new Update("vote", { input: vote }), new ExternalEvent("vote", { data: vote })];
const declared = made === "early" ? make() : undefined;
const worker = new Worker({ addresses: [address], name: name + field, program: field });
worker.bind(new Orchestrator(name, { output: z.unknown() }), async (o) => {
  const [update, event] = declared ?? make();
  update.handle(o, () => undefined);
  const first = await event.wait(o);
  await new ExternalEvent("end").wait(o);
  return [first, await event.tryReceive(o)];
});
await worker.run();`;

async function until(text: string, operation: string, request: object = {}): Promise<void> {
  while (!JSON.stringify(await client.do(operation, request)).includes(text)) await sleep(50);
}

async function deploy(name: string, field: string, made: "early" | "late", code = program): Promise<AsyncDisposable> {
  const worker = spawn(process.execPath, ["--input-type=module", "-e", code, node.address, name, field, made], { cwd: import.meta.dirname });
  const closed = once(worker, "close");
  await until(name + field, "ListWorkers");
  return {
    async [Symbol.asyncDispose]() {
      worker.kill();
      await closed;
    },
  };
}

const update = new Update("vote", { input: unchecked<unknown>() });
const event = new ExternalEvent("vote", { data: unchecked<unknown>() });
const veto = { lines: [{ n: 1 }, { n: 2, veto: true }] };

test("a replay keeps what the first reading has kept, also with a descriptor that is made late", { timeout: 90_000 }, async () => {
  const Approve = new Orchestrator("renamed", { output: unchecked<unknown>() });
  const first = await deploy("renamed", "veto", "late");
  const harmless = await client.start(Approve, "harmless");
  for (const id of ["event", "update"]) await client.start(Approve, id);
  await client.raise("event", event, veto);
  await client.update("update", update, veto);
  await client.raise("harmless", event);
  for (const id of ["event", "harmless"]) await client.update(id, update, { who: "bob", trace: { id: 1 } });
  await first[Symbol.asyncDispose]();
  await using _ = await deploy("renamed", "vetoed", "late");
  await client.raise("harmless", event);
  for (const id of ["event", "update", "harmless"]) await client.raise(id, new ExternalEvent("end"));
  assert.deepEqual(await harmless.result(), [{}, {}]);
  for (const id of ["event", "update"]) await until(String.raw`\"veto\"`, "Why", { instanceId: id });
});

test("a rollback does not drop a new field", { timeout: 90_000 }, async () => {
  await (await deploy("rollback", "veto", "early"))[Symbol.asyncDispose]();
  await using _ = await deploy("rollback", "old", "early");
  await client.start(new Orchestrator("rollback"), "rollback");
  await client.update("rollback", update, { who: "ann", trace: 1 });
  await assert.rejects(client.update("rollback", update, veto), /veto/);
  await client.raise("rollback", event, veto);
  await until(String.raw`\"veto\"`, "Why", { instanceId: "rollback" });
});

const payroll = `
import { Activity, ExternalEvent, Orchestrator, Worker } from "@reprise-run/sdk";
import { z } from "zod";
const [address, name, field] = process.argv.slice(1);
const output = z.object({ gross: z.number(), ...(field === "garnish" && { garnish: z.number().nullable().default(5) }) });
const worker = new Worker({ addresses: [address], name: name + field, program: field });
worker.bind(new Activity("look", { input: z.unknown(), output: z.unknown() }), (_, sent) => sent);
worker.bind(new Orchestrator(name, { input: z.unknown(), output: z.number() }), async (o, sent) => {
  const { gross } = await new Activity("look", { input: z.unknown(), output }).call(o, sent);
  await new ExternalEvent("end").wait(o);
  return gross;
});
await worker.run();`;

test("a rollback drops no field of a result that the run has read", { timeout: 90_000 }, async () => {
  const Pay = new Orchestrator("payroll", { input: unchecked<unknown>(), output: unchecked<unknown>() });
  const first = await deploy("payroll", "garnish", "late", payroll);
  await client.start(Pay, "garnished", { gross: 8, garnish: 0 });
  const traced = await client.start(Pay, "traced", { gross: 8, garnish: null, trace: 1 });
  for (const id of ["garnished", "traced"]) await until('"end"', "Why", { instanceId: id });
  await first[Symbol.asyncDispose]();
  await using _ = await deploy("payroll", "old", "late", payroll);
  for (const id of ["garnished", "traced"]) await client.raise(id, new ExternalEvent("end"));
  assert.equal(await traced.result(), 8);
  await until(String.raw`\"garnish\"`, "Why", { instanceId: "garnished" });
});
