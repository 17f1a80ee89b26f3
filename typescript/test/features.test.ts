import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import {
  Activity, defineError, Entity, ExternalEvent, isOutcomeUnknown, Operation, type Orchestration, Orchestrator, Query, NonRetryable, RetryAfter,
  Canceled, Ended, Saga, Stream, Timeout, Update,
} from "@reprise-run/sdk";
import { TestNode } from "@reprise-run/sdk/testing";
import { z } from "zod";

const numbers = { input: z.number(), output: z.number() };
const Double = new Activity("double", numbers);
const Do = new Activity("do", { input: z.string(), output: z.string() });
const Undo = new Activity("undo", { input: z.string() });
const Main = new Orchestrator("main", { output: z.unknown() });
const Approved = new ExternalEvent("approved", { data: z.boolean() });
const Declined = defineError("declined");
const SoldOut = defineError("sold_out", { data: z.object({ left: z.number() }) });

function setUp(): { node: TestNode; ledger: string[] } & AsyncDisposable {
  const node = new TestNode();
  const ledger: string[] = [];
  node.bind(Double, (_, n) => 2 * n);
  node.bind(Do, (_, what) => {
    if (what === "declined") throw new Declined("the card was declined");
    if (what === "sold out") throw new Error("reserve", { cause: new SoldOut("only 2 left", { data: { left: 2 } }) });
    ledger.push(what);
    return `did ${what}`;
  });
  node.bind(Undo, (_, what) => void ledger.push(`undo ${what}`));
  return { node, ledger, [Symbol.asyncDispose]: () => node.stop() };
}

test("calls, children and parallel steps", async () => {
  await using t = setUp();
  const Child = new Orchestrator("child", numbers);
  t.node.bind(Child, async (o, n) => (o.parent?.name === "main" ? await Double.call(o, n) : 0));
  t.node.bind(Main, async (o) => {
    const twice = async (n: number) => Double.call(o, await Double.call(o, n));
    const early = Double.start(o, 50);
    return [
      await Child.call(o, 1, { id: "child-1" }),
      await Promise.all([twice(1), twice(2), Double.call(o, 3)]),
      await o.all([Double.start(o, 4), Do.start(o, "x")]),
      await o.map([1, 2, 3], 2, (n) => Double.start(o, n)),
      (await Promise.allSettled([Do.call(o, "declined"), twice(0)])).map((each) => each.status),
      (await early) + (await early),
    ];
  });
  assert.deepEqual(await t.node.run(Main), [2, [4, 8, 6], [8, "did x"], [2, 4, 6], ["rejected", "fulfilled"], 200]);
});

test("three days pass at once, and a fake replaces an activity", async () => {
  await using t = setUp();
  t.node.fake(Double, async (attempt) => {
    await t.node.sleep("1m", attempt);
    return 7;
  });
  t.node.bind(Main, async (o) => {
    const began = o.now().getTime();
    const approved = await Approved.wait(o, { timeout: "3d" });
    return [approved ?? "nobody", await Double.call(o, 1), Math.floor((o.now().getTime() - began) / 60_000)];
  });
  assert.deepEqual(await t.node.run(Main), ["nobody", 7, 3 * 24 * 60 + 1]);
});

test("the text false approves nothing", async () => {
  await using t = setUp();
  t.node.bind(Main, (o) => Approved.wait(o));
  const run = await t.node.client.start(Main, "a");
  // @ts-expect-error -- the types refuse it, too
  await assert.rejects(t.node.client.raise("a", Approved, "false"), /the event approved does not fit/);
  await t.node.client.raise("a", new ExternalEvent("approved", { data: z.string() }), "false");
  await t.node.client.raise("a", Approved, false);
  assert.equal(await run.result(), false);
});

test("the loser of a race takes no event", async () => {
  await using t = setUp();
  t.node.bind(Main, async (o) => [await o.race([Approved.receive(o), o.timer("1h")]), await Approved.tryReceive(o) ?? "none", await Approved.wait(o)]);
  const run = await t.node.client.start(Main, "a");
  await t.node.sleep("2h");
  await t.node.client.raise("a", Approved, true);
  assert.deepEqual(await run.result(), [1, "none", true]);
});

test("errors keep their codes and data", async () => {
  await using t = setUp();
  t.node.bind(Main, async (o) => {
    try {
      return await Do.call(o, "sold out");
    } catch (error) {
      if (error instanceof Declined || !(error instanceof SoldOut) || error.data.left !== 2 || isOutcomeUnknown(error)) return "wrong";
      throw new Error("place the order", { cause: error });
    }
  });
  await assert.rejects(t.node.run(Main), (error) =>
    error instanceof Ended && error.status === "Failed" && error instanceof SoldOut && error.data.left === 2);
});

test("trouble is retried with the same key, and its items are retracted", async () => {
  await using t = setUp();
  const Words = new Stream("words", { item: z.string() });
  const keys = new Set<string>();
  t.node.fake(Do, async (attempt) => {
    keys.add(attempt.key);
    await Words.write(attempt, `attempt ${attempt.number}`);
    const before = attempt.progress(z.number()) ?? 0;
    attempt.heartbeat(before + 10);
    if (attempt.number === 1) throw new TypeError("fetch failed");
    if (attempt.number === 2) throw new RetryAfter("1h", "busy");
    return `progress ${before}`;
  });
  t.node.fake(Double, () => {
    throw new NonRetryable("never");
  });
  t.node.bind(Main, async (o) => {
    Words.publish(o, "begin");
    return [await Do.call(o, "x"), await Double.call(o, 1).catch((error: unknown) => String(error).includes("never"))];
  });
  const run = await t.node.client.start(Main, "a");
  assert.deepEqual(await t.node.client.read("a", Words).toEnd(), ["begin", "attempt 3"]);
  assert.deepEqual(await run.result(), ["progress 20", true]);
  assert.equal(keys.size, 1);
});

test("a saga undoes its steps, newest first", async () => {
  await using t = setUp();
  const UndoWith = new Activity("undo-with", { input: z.object({ Input: z.string(), Output: z.string().nullish(), Done: z.boolean() }) });
  t.node.bind(UndoWith, (_, { Output }) => void t.ledger.push(`undo: ${Output ?? ""}`));
  t.node.bind(Main, (o) => Saga.run(o, async (saga) => {
    await saga.call(Do, Undo, "a");
    const b = saga.start(Do, Undo, "b");
    await b;
    await saga.undo(b);
    await saga.startWithOutput(Do, UndoWith, "c");
    saga.onFailure("by hand", () => Undo.call(o, "by hand"));
    await saga.call(Do, Undo, "declined");
  }));
  await assert.rejects(t.node.run(Main), Declined);
  assert.deepEqual(t.ledger, ["a", "b", "undo b", "c", "undo by hand", "undo: did c", "undo a"]);
});

test("a step belongs to the block that it runs in, whichever o it uses", async () => {
  await using t = setUp();
  t.node.bind(Main, async (o) => {
    const outer = Approved.receive(o);
    const late = await o.within("1h", async () => await outer).catch((error: unknown) => error instanceof Timeout);
    await Do.call(o, `timed out ${String(late)}`);
    try {
      await o.sleep("9d");
    } finally {
      await o.shielded(() => Do.call(o, "cleanup"));
    }
  });
  const run = await t.node.client.start(Main, "a");
  await t.node.sleep("2h");
  await t.node.client.cancel("a", { reason: "enough" });
  await assert.rejects(run.result(), (error) => error instanceof Ended && error.status === "Canceled" && error instanceof Canceled);
  assert.deepEqual(t.ledger, ["timed out true", "cleanup"]);
});

test("a time limit around a wait is not the timeout of that wait", async () => {
  await using t = setUp();
  t.node.bind(Main, (o) => o.within("1h", () => Approved.wait(o, { timeout: "1d" })));
  await assert.rejects(t.node.run(Main), Timeout);
});

test("background work ends with its scope, and its failure is a bug", async () => {
  await using t = setUp();
  t.node.bind(Main, async (o) => {
    let renewals = 0;
    await o.scope(async () => {
      o.background(async () => {
        for (; ; renewals++) await o.sleep("1m");
      });
      await o.sleep("210s");
    });
    return renewals;
  });
  const Failing = new Orchestrator("failing");
  t.node.bind(Failing, async (o) => {
    o.background(() => Do.call(o, "declined"));
    await o.sleep("1h");
  });
  assert.equal(await t.node.run(Main), 3);
  await assert.rejects(t.node.run(Failing), /parked.*declined/);
});

test("queries, updates and conditions", async () => {
  await using t = setUp();
  const Price = new Query("price", { output: z.number() });
  const Broken = new Query("broken");
  const SetPrice = new Update("set-price", numbers);
  const Ask = new Update("ask", numbers);
  t.node.bind(Main, async (o) => {
    let price = 10;
    Price.handle(o, () => price);
    Broken.handle(o, () => void Double.start(o, 1));
    SetPrice.check(o, (cents) => {
      if (cents < 1) throw new Declined("too low");
    });
    SetPrice.handle(o, (cents) => (price = cents));
    const asked = await Ask.receive(o);
    asked.reply(await Double.call(o, asked.input));
    await o.waitUntil(() => price > 50);
    return price;
  });
  const { client } = t.node;
  const run = await client.start(Main, "a");
  assert.equal(await client.update("a", Ask, 4), 8);
  await assert.rejects(client.update("a", SetPrice, 0), Declined);
  await assert.rejects(client.update("a", new Update("set-price", { input: z.string() }), "99"), /does not fit/);
  await assert.rejects(client.query("a", Broken), /must only read/);
  assert.equal(await client.query("a", Price), 10);
  assert.equal(await client.update("a", SetPrice, 99), 99);
  assert.equal(await run.result(), 99);
  assert.equal(await client.query("a", Price), 99);
});

test("a condition holds when its wait returns", async () => {
  await using t = setUp();
  t.node.bind(Main, async (o) => {
    let inside = 0;
    return Promise.all([1, 2, 3].map(async () => {
      await o.waitUntil(() => inside === 0);
      const seen = ++inside;
      await o.sleep("1s");
      inside--;
      return seen;
    }));
  });
  assert.deepEqual(await t.node.run(Main), [1, 1, 1]);
});

test("continue as new, patches, IDs and tags", async () => {
  await using t = setUp();
  const Count = new Orchestrator("count", { input: z.number(), output: z.unknown() });
  t.node.bind(Count, async (o, n) => {
    if (n < 3) return Count.continueAsNew(o, n + 1);
    o.setTag("customer", "acme");
    o.setCustomStatus({ n });
    o.log.debug("counted", { n });
    return [n, await o.patched("new") && !await o.recorded(Double), await o.newId() !== await o.newId(), await o.random() < 1, await o.shouldContinueAsNew(), o.tags.customer];
  });
  assert.deepEqual(await t.node.run(Count, 0), [3, true, true, true, false, "acme"]);
});

test("entities and critical sections", async () => {
  await using t = setUp();
  const Account = new Entity("account", { state: z.object({ cents: z.number() }), initial: { cents: 0 } });
  const Add = new Operation(Account, "add", numbers);
  const Close = new Operation(Account, "close");
  const [alice, bob] = [Account.key("alice"), Account.key("bob")];
  t.node.bind(Add, (e, cents) => {
    if ((e.state.cents += cents) < 0) throw new Declined("no funds");
    return e.state.cents;
  });
  t.node.bind(Close, (e) => {
    Add.signal(e, bob, e.state.cents);
    Approved.send(e, "a", true);
    e.delete();
  });
  t.node.bind(Main, async (o) => {
    const moved = await o.critical([alice, bob], async () => [await Add.call(o, alice, -30), await Add.call(o, bob, 30)]);
    await Close.signal(o, alice);
    await Approved.wait(o);
    return moved;
  });
  const { client } = t.node;
  assert.equal(await client.call(alice, Add, 100), 100);
  await assert.rejects(client.call(alice, Add, -101), Declined);
  assert.deepEqual(await (await client.start(Main, "a")).result(), [70, 30]);
  await t.node.sleep("1s");
  assert.deepEqual([await client.state(alice), await client.state(bob)], [undefined, { cents: 100 }]);
});

test("batches, jobs and schedules", async () => {
  await using t = setUp();
  const List = new Activity("list", { lists: true, input: z.number().optional(), output: z.object({ items: z.array(z.string()), next: z.number().optional() }) });
  t.node.bind(List, (_, page = 0) => (page < 2 ? { items: [`item ${page}`], next: page + 1 } : { items: ["declined"] }));
  t.node.bind(Main, (o) => o.batch(List, Do, { limit: 1, tolerate: 1 }));
  t.node.schedule("daily", Do, "report", { cron: "0 2 * * *" });
  assert.deepEqual(await (await t.node.client.start(Main, "a")).result(), { done: 2, failed: 1 });
  const failed = [];
  for await (const each of t.node.client.failedItems("a", Do)) failed.push(each);
  assert.deepEqual(failed, [{ item: "declined", message: "the card was declined", child: undefined }]);
  assert.equal(await t.node.run(Double.job(), 21), 42);
  await t.node.sleep("2d");
  assert.deepEqual(t.ledger.toSorted(), ["item 0", "item 1", "report", "report"]);
});

test("a queue gives each key its own places", async () => {
  await using t = setUp();
  const Queued = new Orchestrator("queued", { input: z.string(), output: z.number(), queue: { name: "q", perKey: 1 }, place: (key) => ({ key }) });
  t.node.bind(Queued, async (o) => {
    await o.sleep("1h");
    return o.now().getUTCHours();
  });
  const runs = [];
  for (const key of ["a", "a", "b"]) runs.push(await t.node.client.start(Queued, undefined, key));
  assert.deepEqual(await Promise.all(runs.map((run) => run.result())), [1, 2, 1]);
});

test("the result of a start is only that of its run", async () => {
  await using t = setUp();
  const Echo = new Orchestrator("echo", numbers);
  t.node.bind(Echo, (_, n) => n);
  const first = await t.node.client.start(Echo, "a", 1);
  assert.equal(await first.result(), 1);
  await t.node.client.start(Echo, "a", 2, { replaceCompleted: true });
  await assert.rejects(first.result(), { code: "replaced" });
  assert.equal(await t.node.client.result(Echo, "a"), 2);
});

test("versions and detached runs", async () => {
  await using t = setUp();
  const versionOf = (version?: string) => new Orchestrator("versioned", { version, output: z.string() });
  t.node.bind(versionOf("1"), (o) => o.version, { default: true });
  t.node.bind(versionOf("2"), async (o) => `${o.version} ${String(await Approved.wait(o))}`);
  t.node.bind(Main, async (o) => [
    await versionOf().startDetached(o, undefined, { id: "first" }),
    await versionOf("2").startAndSend(o, undefined, Approved, true, { id: "second" }),
    await versionOf("1").call(o),
  ]);
  assert.deepEqual(await t.node.run(Main), ["first", "second", "1"]);
  assert.equal(await t.node.client.result(versionOf(), "second"), "2 true");
  assert.equal(await t.node.run(versionOf()), "1");
});

test("blobs and large values", async () => {
  await using t = setUp();
  t.node.fake(Do, async ({ client }, name) => client.writeBlob((await buffer(client.readBlob(name))).toString().toUpperCase()));
  const Echo = new Orchestrator("echo", { input: z.string(), output: z.string() });
  t.node.bind(Echo, (_, text) => text);
  const text = "é".repeat(1_500_000);
  const result = await t.node.run(Do.job(), await t.node.client.writeBlob(text));
  assert.ok((await buffer(t.node.client.readBlob(result))).toString() === text.toUpperCase());
  assert.ok(await t.node.run(Echo, text) === text);
});

test("a start with once is safe to repeat, and a signal ends only the wait", async () => {
  await using t = setUp();
  t.node.bind(Main, (o) => Approved.wait(o));
  const { client } = t.node;
  await client.start(Main, "a");
  await assert.rejects(client.start(Main, "a"), { name: "RequestError", code: "exists" });
  const run = await client.start(Main, "a", undefined, { once: true });
  const abort = new AbortController();
  const result = run.result({ signal: abort.signal });
  abort.abort();
  await assert.rejects(result, { name: "AbortError" });
  await client.startAndRaise(Main, "a", Approved, true);
  assert.equal(await run.result(), true);
  assert.equal((await client.status("a")).status, "Completed");
});

test("a renamed optional field of an own result parks the run", async () => {
  const answer = { text: "a", refund: "7" };
  const before = z.object({ text: z.string(), refund: z.string().optional() });
  const output = z.object({ text: z.string(), refundOrder: z.string().optional() });
  const Ask = new Activity("ask", { output });
  const Child = new Orchestrator("child", { output });
  const Model = new Entity("model", { state: z.number(), initial: 0 });
  const Get = new Operation(Model, "get", { output });
  const ways: ((o: Orchestration) => Promise<unknown>)[] = [
    (o) => Ask.call(o),
    (o) => Child.call(o),
    (o) => Get.on(Model.key("a")).call(o),
    async (o) => (await o.all([Double.start(o, 1), Ask.start(o)]))[1],
    async (o) => (await o.map([1], 1, () => Ask.start(o)))[0],
  ];
  for (const way of ways) {
    const run = async (bound: typeof before | typeof output) => {
      await using t = setUp();
      t.node.bind(new Activity("ask", { output: bound }), () => answer);
      t.node.bind(new Orchestrator("child", { output: bound }), () => answer);
      t.node.bind(new Operation(Model, "get", { output: bound }), () => answer);
      t.node.bind(Main, way);
      return await t.node.run(Main);
    };
    await assert.rejects(run(before), /unknown field refund, and lacks refundOrder/);
    assert.deepEqual(await run(output), { text: "a" }); // the code only returns more than its schema has
  }
});

test("a saga names the step whose input does not fit", async () => {
  await using t = setUp();
  t.node.bind(Main, (o) => Saga.run(o, (saga) => saga.call(Do, Undo, 19.5 as never)));
  await assert.rejects(t.node.run(Main), /the input of do does not fit/);
});
