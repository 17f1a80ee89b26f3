// These tests run descriptors against a real node.
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { after, test } from "node:test";
import { InterceptingCall, type Interceptor, status } from "@grpc/grpc-js";
import { NoOpLogger, whenAny } from "@microsoft/durabletask-js";
import { Activity, Client, ExternalEvent, isOutcomeUnknown, Orchestrator, RepriseOutcomeUnknown, Saga, type Step } from "../src/index.ts";
import { DevNode } from "../src/testing.ts";

const node = await DevNode.start();
const { client } = node;
after(() => node.stop());

const Charge = new Activity<number, number>("charge", { attempts: 2, backoff: "1ms" });
const Refund = new Activity<number, unknown>("refund");
const Approval = new ExternalEvent<boolean>("approval");
const Pay = new Orchestrator<number, number>("pay");
const Order = new Orchestrator<number, boolean | undefined>("order");
const Plain = new Orchestrator<boolean, string>("plain");
const [declined, lost] = [-1, -2];
const charges = new EventEmitter();
const refunds: number[] = [];

const Wait = new Orchestrator<number, boolean>("wait");
const Stuck = new Orchestrator<boolean, void>("stuck");
const Buggy = new Activity<number, number>("buggy", { attempts: 2, backoff: "1ms" });

await node.startWorker((worker) => {
  worker.bind(Buggy, ({ number }) => Promise.reject(number === 1 ? new TypeError("fetch failed") : new Error("busy")));
  worker.bindOrchestrator(Wait, (o) => Approval.wait(o));
  worker.bindOrchestrator(Stuck, (o, atOnce) =>
    Saga.run(o, async function* (saga) {
      yield* saga.call(Charge, Refund, 8);
      Wait.start(o, 0);
      saga.start(new Activity<number, number>("without a worker"), Refund, 9);
      if (atOnce) throw new Error("busy");
      yield* saga.call(Buggy, Refund, 10);
    }),
  );
  worker.bind(Charge, ({ number }, cents) => {
    if (cents === lost && number === 1) throw new RepriseOutcomeUnknown("no answer");
    if (cents < 0) throw new Error("declined");
    charges.emit(String(cents));
    return cents;
  });
  worker.bind(Refund, (_, cents) => refunds.push(cents));
  worker.bindOrchestrator(Pay, (o, cents) => Charge.call(o, cents));
  worker.bindOrchestrator(Order, (o, cents) =>
    Saga.run(o, async function* (saga) {
      o.setCustomStatus({ cents });
      yield* saga.call(Pay, Refund, cents);
      return yield* Approval.wait(o, { timeout: "1h" });
    }),
  );
  worker.addOrchestrator(async function* plain(o, catches: boolean) {
    const paid = Charge.start(o, declined);
    yield whenAny([paid]);
    yield o.createTimer(0);
    try {
      yield paid;
      return "shipped";
    } catch {
      if (!catches) throw new Error("not paid");
      yield o.createTimer(0);
      return "caught";
    }
  });
}, { logger: new NoOpLogger() });

test("a start refuses a used ID, or joins its run", async () => {
  assert.equal(await (await client.start(Pay, "once", 1)).result(), 1);
  await assert.rejects(client.start(Pay, "once", 2), { status: 409, reason: "exists" });
  assert.equal(await (await client.start(Pay, "once", 1, { join: true })).result(), 1);
  await assert.rejects(client.start(Pay, "once", 2, { join: true }), { status: 409, reason: "other-input" });
  await assert.rejects(client.start(Order, "once", 2, { join: true }), { reason: "other-orchestrator" });
  await assert.rejects(client.result(Order, "once"), { reason: "other-orchestrator" });
  await assert.rejects(client.result(Pay, "never"), { reason: "not-found" });
  await assert.rejects(client.start(Pay, "queued", 1, { queue: "none" }), { reason: "no-queue" });
  // @ts-expect-error The input is a number.
  await assert.rejects(client.start(Pay, "", "1"), /the ID is empty/);
});

test("a start and its result take a name instead of a descriptor", async () => {
  assert.equal(await (await client.start("pay", "named", 1)).result(), 1);
  assert.equal(await (await client.start("pay", "named", 1, { join: true })).result(), 1);
  await assert.rejects(client.result("order", "named"), { reason: "other-orchestrator" });
});

test("a start whose answer is lost does not take its own run for another", async (t) => {
  let calls = 0;
  const loseFirst: Interceptor = (options, next) =>
    new InterceptingCall(next(options), {
      start: (metadata, _, go) => go(metadata, { onReceiveStatus: (got, pass) => pass(++calls > 1 ? got : { ...got, code: status.UNAVAILABLE }) }),
    });
  const unlucky = new Client({ ...node.connection, options: { interceptors: [loseFirst] } });
  t.after(() => unlucky.stop());
  const run = await unlucky.start(Pay, "repeated", 3);
  assert.deepEqual([calls, await run.result()], [2, 3]);
});

test("a client whose clock is behind can start", async (t) => {
  t.mock.method(Date, "now").mock.mockImplementationOnce(() => 1e12);
  assert.equal(await (await client.start(Pay, "behind", 4)).result(), 4);
});

test("a repair holds in the replays of a plain run, and after a rewind", async () => {
  assert.equal(await (await client.start(Plain, "caught", true)).result(), "caught");
  const run = await client.start(Plain, "rewound", false);
  await assert.rejects(run.result(), { status: "Failed", message: "not paid" });
  await client.rewindInstance(run.id, "again");
  await assert.rejects(run.result(), { status: "Failed", message: "not paid" });
});

test("a run has typed events and children, and its own custom status", async () => {
  const run = await client.start(Order, "approved", 5);
  await assert.rejects(run.result({ signal: AbortSignal.timeout(1) }), { name: "TimeoutError" });
  await client.raise(run.id, Approval, false);
  assert.equal(await run.result(), false);
  assert.equal((await client.getOrchestrationState(run.id))?.serializedCustomStatus, `{"cents":5}`);
  // @ts-expect-error The data is a boolean.
  await assert.rejects(client.raise(run.id, Approval, "yes"), { reason: "ended" });
});

test("a saga refunds after a cancellation or an unknown attempt, but not after a clear failure or a termination", async () => {
  for (const cents of [declined, lost]) {
    await assert.rejects((await client.start(Order, `order${cents}`, cents)).result(), { name: "RunFailed", status: "Failed" });
  }
  for (const [command, ended, cents] of [["cancel", "Canceled", 6], ["terminate", "Terminated", 7]] as const) {
    const [, run] = await Promise.all([once(charges, String(cents)), client.start(Order, command, cents)]);
    await node.command(command, run.id);
    await assert.rejects(run.result(), { status: ended });
  }
  assert.deepEqual(refunds, [lost, 6]);
});

test("a failed saga cancels its open calls, and undoes a step that has thrown a TypeError", async () => {
  for (const atOnce of [false, true]) {
    refunds.length = 0;
    await assert.rejects((await client.start(Stuck, `stuck-${atOnce}`, atOnce)).result(), { status: "Failed", message: /busy/ });
    assert.deepEqual(refunds, atOnce ? [8] : [10, 8]);
  }
});

test("an undo gets the input with which its step ran, although a later release computes another", async () => {
  const [Book, Unbook] = [new Activity<string, unknown>("book"), new Activity<string, unknown>("unbook")];
  const [Trip, Leg] = [new Orchestrator<null, unknown>("trip"), new Orchestrator<string, unknown>("leg")];
  const undone: string[] = [];
  let release = "old";
  await node.startWorker((worker) => {
    worker.bind(Book, (_, what) => charges.emit(what));
    worker.bind(Unbook, (_, what) => undone.push(what.trim()));
    worker.bindOrchestrator(Leg, (o, what) => Book.call(o, what));
    worker.bindOrchestrator(Trip, (o) =>
      Saga.run(o, async function* (saga) {
        yield* saga.call(Book, Unbook, `${release} room`.padEnd(200_000));
        yield* saga.call(Leg, Unbook, `${release} flight`);
        yield* saga.call(Book, (_, what) => Unbook.call(o, what), `${release} car`);
        return yield* Approval.wait(o);
      }),
    );
  });
  const [, run] = await Promise.all([once(charges, "old car"), client.start(Trip, "trip", null)]);
  release = "new";
  await node.command("cancel", run.id);
  await assert.rejects(run.result(), { status: "Canceled" });
  assert.deepEqual(undone, ["old car", "old flight", "old room"]);
});

test("an undo gets the recorded input of a wrapped step, of each try in a loop, and of a step that had none", async () => {
  type Seat = string | undefined;
  const [Hold, Free] = [new Activity<Seat, unknown>("hold"), new Activity<Seat, unknown>("free")];
  const Show = new Orchestrator<null, unknown>("show");
  const Hurried: Step<Seat, unknown> = { name: "hurried", start: (o, seat) => Hold.start(o, seat, { timeout: "1m" }) };
  const Prefixed: Step<Seat, unknown> = { name: "prefixed", start: (o, seat) => Hold.start(o, `row ${seat ?? ""}`) };
  const freed: string[] = [];
  let release = "old";
  await node.startWorker((worker) => {
    worker.bind(Hold, (_, seat) => (seat === "old try 1" ? Promise.reject(new RepriseOutcomeUnknown("no answer")) : charges.emit(seat ?? "none")));
    worker.bind(Free, (_, seat) => freed.push(seat ?? "none"));
    worker.bindOrchestrator(Show, (o) =>
      Saga.run(o, async function* (saga) {
        yield* saga.call(Hold, Free, release === "old" ? undefined : "new box");
        yield* saga.call(Hurried, Free, `${release} stall`);
        yield* saga.call(Prefixed, Free, "A");
        for (const n of ["1", "2"]) {
          try {
            yield* saga.call(Hold, Free, `${release} try ${n}`);
          } catch (error) {
            if (!isOutcomeUnknown(error)) throw error;
          }
        }
        return yield* Approval.wait(o);
      }),
    );
  }, { logger: new NoOpLogger() });
  const [, run] = await Promise.all([once(charges, "old try 2"), client.start(Show, "show", null)]);
  release = "new";
  await node.command("cancel", run.id);
  await assert.rejects(run.result(), { status: "Canceled" });
  assert.deepEqual(freed, ["old try 2", "old try 1", "A", "old stall", "none"]);
});
