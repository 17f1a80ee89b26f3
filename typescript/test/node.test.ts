// These tests run against a real node. DevOptions.binary says how they find the program.
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { after, test } from "node:test";
import { EntityInstanceId, type OrchestrationContext, TaskEntity, whenAll } from "@microsoft/durabletask-js";
import { Activity, Client, inQueue, RepriseDoNotRetry, RepriseHoldLimiter, RepriseRetryAfter, type Steps, Stream, Worker } from "../src/index.ts";
import { DevNode } from "../src/testing.ts";

const node = await DevNode.start();
after(() => node.stop());

const Words = new Stream<string>("words");

/** Starts an instance with this name on a worker of its own, with the event "go". */
async function start(name: string, code: (o: OrchestrationContext) => Steps<unknown>, bind: (worker: Worker) => unknown): Promise<void> {
  await node.startWorker((worker) => [worker.addNamedOrchestrator(name, code), bind(worker)]);
  await node.client.startAndRaise(name, name, "go", null);
}

async function outputOf(id: string, client = node.client): Promise<unknown> {
  const state = await client.waitForOrchestrationCompletion(id, true, 120);
  return state?.failureDetails?.message ?? JSON.parse(state?.serializedOutput ?? "null");
}

test("attempts share a key and their progress, and only the last one's items stay", async () => {
  // A pause of an hour would show that an error has not set its own.
  const Flaky = new Activity<string, number>("flaky", { attempts: 3, backoff: "1h", limiter: { name: "flaky", atMost: "100/1s" } });
  const seen: { key: string; number: number; progress: unknown }[] = [];
  const reading = new EventEmitter();
  await start(
    "retries",
    async function* (o) {
      yield* Words.publish(o, "first");
      return yield* Flaky.call(o, "word");
    },
    (worker) =>
      worker.bind(Flaky, async (attempt, word) => {
        const { key, number, progress } = attempt;
        seen.push({ key, number, progress });
        const read = once(reading, `${word} ${number}`);
        await Words.write(attempt, `${word} ${number}`);
        await read;
        attempt.heartbeat({ done: number });
        if (number < 3) throw new (number === 1 ? RepriseRetryAfter : RepriseHoldLimiter)("10ms", "busy");
        return number;
      }),
  );
  const reader = node.client.read("retries", Words);
  for await (const change of reader) if (!change.retract) reading.emit(change.value);
  assert.deepEqual([reader.values, reader.status, await outputOf("retries")], [["first", "word 3"], "Completed", 3]);
  assert.deepEqual(await node.client.read("retries", Words, { finalOnly: true }).toEnd(), ["first", "word 3"]);
  const key = seen[0]?.key;
  assert.ok(key);
  assert.deepEqual(seen, [undefined, { done: 1 }, { done: 2 }].map((progress, i) => ({ key, number: i + 1, progress })));
});

test("much output arrives whole and in order", async () => {
  const Talk = new Activity<null, null>("talk");
  const words = Array.from({ length: 3000 }, (_, i) => `${i} <ü>\n`.repeat(i % 1000 === 0 ? 20_000 : 1));
  await start("much", (o) => Talk.call(o, null), (worker) =>
    worker.bind(Talk, async (attempt) => {
      for (const word of words) await Words.write(attempt, word);
      return null;
    }),
  );
  assert.deepEqual(await node.client.read("much", Words).toEnd(), words);
});

test("a final error, a wrong option and a missing envelope fail the call and say why", async () => {
  const Final = new Activity<null, null>("final", { attempts: 5 });
  let attempts = 0;
  await start(
    "failures",
    async function* (o) {
      const messages = [];
      for (const task of [Final.start(o, null), Final.start(o, null, { attempts: 0 }), o.callActivity("final")]) {
        try {
          yield whenAll([task]);
        } catch (error) {
          messages.push((error as Error).message);
        }
      }
      return messages.join("\n");
    },
    (worker) => worker.bind(Final, () => Promise.reject(new RepriseDoNotRetry(`declined ${++attempts}`))),
  );
  assert.match(String(await outputOf("failures")), /declined 1.*\n.*reprise\.attempts.*\n.*got no envelope/);
});

test("the signal is aborted when the instance is terminated", async () => {
  const Wait = new Activity<null, null>("wait");
  const activity = new EventEmitter();
  const [began, ended] = [once(activity, "began"), once(activity, "ended")];
  await start("canceled", (o) => Wait.call(o, null), (worker) =>
    worker.bind(Wait, async ({ signal }) => {
      activity.emit("began");
      await once(signal, "abort");
      activity.emit("ended", (signal.reason as Error).name);
      return null;
    }),
  );
  await began;
  await node.client.terminateOrchestration("canceled");
  assert.deepEqual(await ended, ["AttemptCanceled"]);
});

test("the signal is aborted when the worker stops waiting for the attempt", async () => {
  const Outlast = new Activity<null, null>("outlast");
  const activity = new EventEmitter();
  const began = once(activity, "began");
  const worker = new Worker({ ...node.connection, shutdownTimeoutMs: 1 });
  worker.addNamedOrchestrator("stopped", (o) => Outlast.call(o, null));
  worker.bind(Outlast, ({ signal }) => new Promise(() => activity.emit("began", signal)));
  await worker.start();
  await node.client.scheduleNewOrchestration("stopped");
  const [signal] = (await began) as [AbortSignal];
  await worker.stop();
  assert.throws(() => signal.throwIfAborted(), { name: "AttemptCanceled" });
});

test("the answer to an entity operation arrives although its connection has broken", async () => {
  const workItemFilters = { orchestrations: [{ name: "pays" }], entities: [{ name: "till" }] };
  const sockets: Socket[] = [];
  const proxy = createServer((near) => {
    const far = connect(Number(node.connection.hostAddress.split(":")[1]), "127.0.0.1");
    for (const socket of [near, far]) sockets.push(socket.on("error", () => undefined));
    near.pipe(far).pipe(near);
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  after(() => proxy.close());
  let runs = 0;
  class Till extends TaskEntity<number> {
    async pay(): Promise<number> {
      if (++runs === 1) {
        workItemFilters.entities = []; // nobody runs the operation again, so only its answer can end the call
        for (const socket of sockets) socket.destroy();
        await once(proxy, "connection"); // the SDK has closed its old client by then
      }
      return runs;
    }
  }
  await node.startWorker(
    (worker) => {
      worker.addNamedEntity("till", () => new Till());
      worker.addNamedOrchestrator("pays", async function* (o): Steps<unknown> {
        return yield o.entities.callEntity(new EntityInstanceId("till", "a"), "pay");
      });
    },
    { workItemFilters, hostAddress: `127.0.0.1:${(proxy.address() as AddressInfo).port}` },
  );
  assert.equal(await outputOf(await node.client.scheduleNewOrchestration("pays")), 1);
});

test("start-and-raise works in a task hub and a queue, once for each message", async () => {
  const taskHub = "münchen";
  const client = new Client({ ...node.connection, taskHub });
  await node.command("queue", "set", "carts", "--per-key", "1", "--max-waiting", "1", "--task-hub", taskHub);
  async function* cart(o: OrchestrationContext, owner: string): Steps<unknown> {
    yield* Words.publish(o, "open");
    return [owner, yield o.waitForExternalEvent("added"), yield o.waitForExternalEvent("added")];
  }
  await node.startWorker((worker) => worker.addOrchestrator(cart), { taskHub });
  const add = (id: string, thing: string) =>
    client.startAndRaise("cart", id, "added", thing, { input: "a&b", queue: "carts", queueKey: "acme", messageId: thing });
  await add("cart", "lamp ✓");
  await add("cart", "lamp ✓");
  await client.scheduleNewOrchestration("cart", "next", { tags: inQueue("carts", "acme") });
  await assert.rejects(add("third", "desk"), { reason: "queue-full" });
  await add("cart", "chair");
  assert.deepEqual(await outputOf("cart", client), ["a&b", "lamp ✓", "chair"]);
  assert.deepEqual(await client.read("cart", Words).toEnd(), ["open"]);
  await assert.rejects(add("cart", "desk"), { reason: "ended" });
  await assert.rejects(node.client.read("cart", Words).toEnd(), { reason: "not-found" });
  await client.stop();
});

test("a node that cannot start says why", async () => {
  await assert.rejects(DevNode.start({ binary: "./no-such-program" }), /ENOENT; install @reprise-run\/cli/);
  await assert.rejects(DevNode.start({ flags: ["--no-such-flag"] }), /exit code 2\n.*--no-such-flag/s);
});
