// These tests run against a real node. A gate holds the last step of a run, so that events arrive before its end.
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type OrchestrationContext, whenAny } from "@microsoft/durabletask-js";
import { Activity, ExternalEvent, isOutcomeUnknown, Orchestrator, Saga } from "../src/index.ts";
import { DevNode } from "../src/testing.ts";

const node = await DevNode.start();
const { client } = node;
after(() => node.stop());

const Said = new ExternalEvent<string>("Said");
const Gate = new Activity<string[], null>("gate");
const Undo = new Activity<null, null>("undo");
const Chat = new Orchestrator<"return" | "continue" | "continued" | "race" | "throw", string[]>("chat");
const Patient = new Orchestrator<null, string>("patient");
const Parent = new Orchestrator<null, void>("parent");
const gates = new EventEmitter();
const problems: string[] = [];
const log = (line: string) => void problems.push(line);
const undone: string[] = [];

await node.startWorker((worker) => {
  worker.bind(Gate, async ({ instanceId }, read) => {
    const opened = once(gates, `open ${instanceId}`);
    gates.emit(instanceId, read);
    await opened;
    return null;
  });
  worker.bind(Undo, ({ instanceId }) => (undone.push(instanceId), null));
  worker.bindOrchestrator(Chat, async function* (o, end) {
    const read: string[] = [];
    if (end === "continued") yield o.createTimer(0);
    else for (let m; (m = yield* Said.wait(o, { timeout: "50ms" })); ) read.push(m);
    if (end === "race") yield whenAny([o.waitForExternalEvent(Said.name), o.createTimer(0)]);
    yield* Gate.call(o, read);
    if (end === "throw") throw new Error("no");
    if (end === "continue") (o as { continueAsNew(input: unknown): void } & OrchestrationContext).continueAsNew("continued");
    return read;
  });
  worker.bindOrchestrator(Patient, async function* (o) {
    yield* Said.wait(o, { timeout: "1h" });
    o.setCustomStatus("answered");
    return yield* Said.wait(o);
  });
  worker.bindOrchestrator(Parent, (o) =>
    Saga.run(o, async function* (saga) {
      try {
        yield* saga.call(Patient, Undo, null, { instanceId: "child" });
      } catch (error) {
        o.setCustomStatus({ unknown: isOutcomeUnknown(error) });
        throw error;
      }
    }),
  );
}, { logger: { error: log, warn: log, info: () => undefined, debug: () => undefined } });

/** Returns what the run has read when it reaches its gate after act. */
async function atGate(id: string, act: () => unknown): Promise<unknown> {
  const [[read]] = await Promise.all([once(gates, id) as Promise<unknown[]>, act()]);
  return read;
}

const open = (id: string) => gates.emit(`open ${id}`);
const say = (id: string, text: string, input = "return") => client.startAndRaise(Chat.name, id, Said, text, { input, replaceCompleted: true });

for (const end of ["return", "race", "continue"]) {
  test(`messages that are unread at the end start the next run: ${end}`, async () => {
    assert.deepEqual(await atGate(end, () => say(end, "a", end)), ["a"]);
    await say(end, "b");
    await client.raise(end, "other", 1);
    await say(end, "c");
    if (end === "continue") assert.deepEqual(await atGate(end, () => open(end)), []);
    assert.deepEqual(await atGate(end, () => open(end)), ["b", "c"]);
    open(end);
    assert.deepEqual(await client.result(Chat, end), ["b", "c"]);
    const status = await node.command("status", end);
    assert.match(status, /event "other".*left by a replaced run/);
    assert.doesNotMatch(status, /event "Said"/);
  });
}

test("a timeout that is no longer needed is removed", async () => {
  await client.start(Patient, "patient", null);
  await client.waitForOrchestrationStart("patient");
  await client.raise("patient", Said, "a");
  while (!(await client.getOrchestrationState("patient"))?.serializedCustomStatus) await sleep(10);
  assert.doesNotMatch(await node.command("why", "patient"), /timer/i);
  await client.raise("patient", Said, "b");
  assert.equal(await client.result(Patient, "patient"), "b");
});

test("a canceled child is undone, but its outcome is known, and nothing is logged", async () => {
  const run = await client.start(Parent, "parent", null);
  while (!(await client.getOrchestrationState("child"))) await sleep(10);
  await client.waitForOrchestrationStart("child");
  await node.command("cancel", run.id);
  await assert.rejects(run.result(), { status: "Canceled" });
  assert.equal((await client.getOrchestrationState(run.id))?.serializedCustomStatus, `{"unknown":false}`);
  assert.doesNotMatch(await node.command("status", run.id), /to check/i);
  assert.deepEqual([undone, problems], [["parent"], []]);
});

test("a failed run lists its unread messages, and logs its error", async () => {
  await atGate("throw", () => say("throw", "a", "throw"));
  await say("throw", "long");
  open("throw");
  await assert.rejects(client.result(Chat, "throw"), { status: "Failed" });
  assert.deepEqual((await node.command("status", "throw")).match(/event "Said".*/g)?.map((line) => line.split(", ").at(-1)), ["6 bytes"]);
  assert.notDeepEqual(problems, []);
});
