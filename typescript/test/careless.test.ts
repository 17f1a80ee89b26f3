/* eslint-disable @typescript-eslint/no-floating-promises -- these are the mistakes under test */
import assert from "node:assert/strict";
import { once } from "node:events";
import { stat } from "node:fs/promises";
import { createServer } from "node:http";
import { type AddressInfo, connect, createServer as createSocketServer, type Socket } from "node:net";
import { after, test } from "node:test";
import { setTimeout as realSleep } from "node:timers/promises";
import { runInThisContext } from "node:vm";
import { Activity, Canceled, defineError, ExternalEvent, isOutcomeUnknown, type Orchestration, Orchestrator, OutcomeUnknown, Saga, type Schema, unchecked } from "@reprise-run/sdk";
import { TestNode } from "@reprise-run/sdk/testing";
import { z } from "zod";
import { assertNamesLine } from "./support.ts";

const Charge = new Activity("charge", { input: z.object({ cents: z.number() }) });
const Refund = new Activity("refund", { input: z.object({ cents: z.number() }) });
const Decline = new Activity("decline");
const Store = new Activity("store", { input: unchecked() });
const Main = new Orchestrator("main", { output: z.unknown() });
const Approved = new ExternalEvent("approved");
const Declined = defineError("declined");
const order = { cents: 5 };

const server = createServer((_, response) => response.end()).listen(0, "127.0.0.1");
await once(server, "listening");
after(() => server.close());
const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

/** Is like a query on a pooled connection, which starts no new resource. */
const query = () => new Promise<void>(() => undefined);

const silent = createSocketServer((socket) => socket.resume()).listen(0, "127.0.0.1");
await once(silent, "listening");
const pooled = connect((silent.address() as AddressInfo).port, "127.0.0.1");
await once(pooled, "connect");
after(() => {
  pooled.destroy();
  silent.close();
});

/** Makes a function that seems to come from a library, which has an open connection. */
function library(name: string, source: string): (fn?: () => unknown) => Promise<unknown> {
  const make = runInThisContext(`(socket) => ${source}`, { filename: `/app/node_modules/${name}/index.js` }) as (socket: Socket) => never;
  return make(pooled);
}

async function run(code: (o: Orchestration) => unknown, ledger: string[] = [], drive?: (node: TestNode) => Promise<void>): Promise<unknown> {
  await using node = new TestNode();
  node.bind(Charge, () => void ledger.push("charge"));
  node.bind(Refund, () => void ledger.push("refund"));
  node.bind(Decline, () => {
    throw new Declined();
  });
  node.bind(Main, code);
  const started = await node.client.start(Main, "main");
  await drive?.(node);
  return await started.result();
}

/** The run must be parked with the line that has the name as its marker, after only these steps. */
function parks(name: string, why: RegExp, steps: string[], code: (o: Orchestration) => unknown): void {
  test(`${name} parks the run`, async () => {
    const ledger: string[] = [];
    const error = await run(code, ledger).then(() => assert.fail("the run has completed"), String);
    assert.match(error, /park/i);
    assert.match(error, why);
    assertNamesLine(error, import.meta.filename, name);
    assert.deepEqual(ledger, steps);
  });
}

parks("a forgotten await", /not awaited at once.*use start/, [], async (o) => {
  Charge.call(o, order); // here: a forgotten await
  await Refund.call(o, order);
});

parks("a forgotten sleep", /not awaited at once.*use start/, [], (o) => {
  o.sleep("1h"); // here: a forgotten sleep
});

parks("a forgotten helper", /o\.go/, [], async (o) => {
  const pay = async () => {
    await o.timer("1s");
    await Charge.call(o, order);
  };
  pay(); // here: a forgotten helper
  await Refund.call(o, order);
});

parks("a forgotten helper without an await", /o\.go/, [], async (o) => {
  const pay = async () => Charge.call(o, order);
  pay(); // here: a forgotten helper without an await
  await Refund.call(o, order);
});

parks("an async forEach", /o\.go/, [], () => {
  // eslint-disable-next-line @typescript-eslint/no-misused-promises -- the mistake under test
  [1].forEach(async () => await query()); // here: an async forEach
});

parks("a forgotten Promise.all", /o\.go/, [], async (o) => {
  Promise.all([Charge.call(o, order)]); // here: a forgotten Promise.all
  await Refund.call(o, order);
});

parks("a forgotten chain", /still waits/, [], (o) => {
  query().then(() => Charge.call(o, order)); // here: a forgotten chain
});

parks("a chain that ends a call", /this call is not awaited at once/, [], async (o) => {
  Charge.call(o, order).then(() => o.log.info("paid")); // here: a chain that ends a call
  await Refund.call(o, order);
});

parks("a chain that ends a helper", /this call is not awaited at once/, [], async (o) => {
  const pay = async () => await Charge.call(o, order);
  pay().catch(() => o.log.info("not paid")); // here: a chain that ends a helper
  await Refund.call(o, order);
});

const missing = undefined as unknown as typeof order;

parks("a mistake before a catch", /TypeError: Cannot read.*catching this does not help; test the value/, ["charge"], async (o) => {
  try {
    await Charge.call(o, order);
    return missing.cents; // here: a mistake before a catch
  } catch {
    return await Refund.call(o, order);
  }
});

parks("a mistake before a finally", /TypeError: Cannot convert/, ["charge"], async (o) => {
  const ship = async () => {
    await o.sleep("1h");
    return Object.keys(missing); // here: a mistake before a finally
  };
  try {
    await Charge.call(o, order);
    return await ship();
  } finally {
    await Refund.call(o, order);
  }
});

parks("a mistake in the arguments of a throw", /TypeError: Cannot read/, [], async (o) => {
  try {
    throw new TypeError(`${missing.cents} is too much`); // here: a mistake in the arguments of a throw
  } catch {
    await Refund.call(o, order);
  }
});

test("the code may catch a TypeError that it throws itself, also after a rethrow", async () => {
  const check = (seats: number) => {
    if (!Number.isInteger(seats)) throw new TypeError("seats must be an integer");
  };
  const book = async (o: Orchestration) => {
    try {
      check(1.5);
    } catch (error) {
      await o.sleep("1s");
      throw error;
    }
  };
  assert.equal(await run((o) => book(o).catch(() => "rejected")), "rejected");
});

test("an AggregateError of answers fails the saga, and keeps their codes", async () => {
  const Full = defineError("full", { data: z.number() });
  const ledger: string[] = [];
  await assert.rejects(run((o) => Saga.run(o, async (saga) => {
    await saga.call(Charge, Refund, order);
    const declined = await Decline.call(o).catch((error: unknown) => error);
    const group = new AggregateError([new Full("no seat", { data: 7 }), declined, new OutcomeUnknown("lost")], "book");
    assert.ok(isOutcomeUnknown(group));
    throw group;
  }), ledger), (error) => {
    assert.ok(error instanceof Full && error instanceof Declined && isOutcomeUnknown(error), String(error));
    assert.equal(error.data, 7);
    assert.match(error.message, /book: no seat; .*declined; lost/);
    return true;
  });
  assert.deepEqual(ledger, ["charge", "refund"]);
});

parks("an AggregateError with a bug", /throw an error of defineError/, [], () => {
  throw new AggregateError([new Declined(), new RangeError("a bug")]); // here: an AggregateError with a bug
});

parks("an empty AggregateError", /throw an error of defineError/, [], () => {
  throw new AggregateError([]); // here: an empty AggregateError
});

test("the code may catch the errors with which built-in functions and libraries refuse its data", async () => {
  const probe = library("probe", "() => { try { null.x; } catch { return Promise.resolve(); } }");
  const refusals = [(): unknown => JSON.parse("{"), () => new URL("x"), () => new Date("x").toISOString(), () => z.number().parse("x")];
  const caught = await run(async (o) => {
    await probe();
    const names = [];
    for (const refuse of refusals) {
      try {
        refuse();
      } catch (error) {
        await Charge.call(o, order);
        names.push((error as Error).name);
      }
    }
    return names;
  });
  assert.deepEqual(caught, ["SyntaxError", "TypeError", "RangeError", "ZodError"]);
});

parks("a branch that nothing awaits", /nothing has awaited this/, [], async (o) => {
  o.go(() => Decline.call(o)); // here: a branch that nothing awaits
  await o.sleep("1h");
});

parks("a bug under Promise.allSettled", /not a function/, [], (o) => Promise.allSettled([1, 2].map(async (n) => {
  if (n === 1) (order as unknown as () => void)(); // here: a bug under Promise.allSettled
  await Charge.call(o, order);
})));

parks("a hand-made race", /o\.race/, [], async (o) => {
  const race = (...cases: PromiseLike<unknown>[]) => new Promise((resolve) => cases.forEach((each) => void each.then(resolve)));
  const approval = async () => await Approved.wait(o); // here: a hand-made race
  await race(approval(), o.timer("1h"));
  await Approved.wait(o);
});

parks("a step without o", /first argument must be the orchestration/, [], async () => {
  await Decline.call(order as never); // here: a step without o
});

parks("a chain that drops a failure", /nothing has awaited it/, [], async (o) => {
  await new Promise((resolve) => {
    Decline.call(o).then(resolve); // here: a chain that drops a failure
    o.sleep("1h").then(resolve);
  });
  await Charge.call(o, order);
});

parks("a bug in a saga", /not a function/, ["charge"], (o) => Saga.run(o, async (saga) => {
  await saga.call(Charge, Refund, order);
  (order as unknown as () => void)(); // here: a bug in a saga
}));

parks("an error without a code", /defineError/, [], () => {
  throw new Error("no"); // here: an error without a code
});

parks("a real timer", /real timer/, [], async (o) => {
  await Promise.all([Charge.call(o, order), realSleep(1)]); // here: a real timer
});

parks("real I/O", /real I\/O/, [], async () => {
  await stat("."); // here: real I/O
});

parks("a request", /real I\/O/, [], async () => {
  await fetch(url); // here: a request
});

parks("a request with a body", /real I\/O/, [], async (o) => {
  await Promise.all([Charge.call(o, order), fetch(url, { method: "POST", body: "a" })]); // here: a request with a body
});

parks("a query on an open connection", /real I\/O.*waitUntil(?!;)/, [], async (o) => {
  Charge.start(o, order);
  o.background(() => Approved.wait(o));
  await library("db", "() => new Promise(() => socket.write('?'))")(); // here: a query on an open connection
});

parks("a query that a pool writes later", /real I\/O.*waitUntil(?!;)/, [], async (o) => {
  const pool = library("pool", "async () => { await 0; await new Promise(() => process.nextTick(() => socket.write('?'))); }");
  const answer = async () => await pool(); // here: a query that a pool writes later
  await Promise.all([Charge.call(o, order), answer()]);
});

test("a logger may write to a socket, also inside of another library", async () => {
  const log = library("logger", "async () => await new Promise(() => socket.write('!'))");
  const limit = library("limit", "(fn) => new Promise((resolve) => resolve(fn()))");
  const ledger: string[] = [];
  await run((o) => limit(() => {
    log();
    return Charge.call(o, order);
  }), ledger);
  for (const settle of ["resolve(fn())", "fn().then(resolve)"]) {
    const audited = library("audit", `(fn) => new Promise((resolve) => { socket.write('!'); ${settle}; })`);
    await run((o) => audited(() => Charge.call(o, order)), ledger);
  }
  assert.deepEqual(ledger, ["charge", "charge", "charge"]);
});

parks("a wait that is repeated after each cancellation", /rethrow Canceled/, [], async (o) => {
  const insist = async () => {
    for (;;) await Approved.wait(o).catch(() => undefined); // here: a wait that is repeated after each cancellation
  };
  await Promise.all([insist(), Decline.call(o)]).catch(declined);
});

parks("a forgotten Array.fromAsync", /o\.go/, [], async (o) => {
  Array.fromAsync([1], async () => await Charge.call(o, order)); // here: a forgotten Array.fromAsync
  await Refund.call(o, order);
});

const unstable = z.object({ id: z.string().default(() => crypto.randomUUID()) }).prefault({});

parks("a result whose schema makes an ID", /another result each time/, ["charge"], async (o) => {
  await new Activity("charge", { input: z.unknown(), output: unstable }).call(o, order); // here: a result whose schema makes an ID
});

test("an input whose schema makes an ID parks the run", async () => {
  await using node = new TestNode();
  node.bind(new Orchestrator("main", { input: unstable }), () => undefined); // here: an input
  const error = await node.run(Main).then(() => "", String);
  assert.match(error, /parked.*another result each time/);
  assertNamesLine(error, import.meta.filename, "an input");
});

test("bind refuses an orchestrator that was compiled for an old target", async () => {
  await using node = new TestNode();
  const compiled = library("old", "function (o) { return __awaiter(this, void 0, void 0, function* () {}); }");
  assert.throws(() => node.bind(Main, compiled as never), /ES2017/);
});

parks("a promise of its own", /after this line/, ["charge"], async (o) => {
  await Charge.call(o, order); // here: a promise of its own
  await new Promise(() => undefined);
});

parks("a native race", /o\.race/, [], async (o) => {
  await Promise.race([Approved.receive(o), o.timer("1h")]); // here: a native race
});

parks("a native race of helpers", /o\.race/, [], async (o) => {
  const approval = async () => await Approved.wait(o);
  await Promise.any([approval(), Promise.resolve()]); // here: a native race of helpers
});

parks("a Map", /value\.items is an instance of Map/, [], async (o) => {
  try {
    await Store.call(o, { items: new Map() }); // here: a Map
  } catch {
    await Refund.call(o, order);
  }
});

parks("an input that would lose a field", /lacks the field currency/, [], async (o) => {
  const withCurrency = { ...order, currency: "JPY" };
  await Charge.call(o, withCurrency); // here: an input that would lose a field
});

parks("a duration that is no number", /duration is NaN/, [], async (o) => {
  await o.sleep(Number("1h")); // here: a duration that is no number
});

parks("a missing duration", /undefined/, [], async (o) => {
  await o.sleep(undefined as never); // here: a missing duration
});

test("a saga undoes the steps of parallel helpers, and lets them clean up", async () => {
  const ledger: string[] = [];
  await assert.rejects(run((o) => Saga.run(o, (saga) => Promise.all([
    o.sleep("1m").then(() => Decline.call(o)),
    (async () => {
      await saga.call(Charge, Refund, order);
      try {
        await Approved.wait(o);
      } finally {
        await o.shielded(() => Refund.call(o, order));
      }
    })(),
  ])), ledger), Declined);
  assert.deepEqual(ledger, ["charge", "refund", "refund"]);
});

test("an activity whose result JSON would change does not run again", async () => {
  await using node = new TestNode();
  const Total = new Activity("total", { output: unchecked<number>() });
  let attempts = 0;
  node.bind(Total, () => ++attempts * NaN);
  await assert.rejects(node.run(Total.job()), /value is NaN/);
  assert.equal(attempts, 1);
});

test("a result that does not fit parks the run", async () => {
  const Paid = new Activity("charge", { input: z.unknown(), output: z.string() });
  await assert.rejects(run((o) => Paid.call(o, order).catch(() => "caught")), /parked.*output of charge does not fit/);
});

test("a branch may fail before it is awaited", async () => {
  assert.equal(await run(async (o) => {
    const pay = o.go(() => Decline.call(o));
    await o.sleep("1h");
    return pay.catch((error: unknown) => error instanceof Declined);
  }), true);
});

test("the code may return after Promise.all has failed", async () => {
  assert.equal(await run((o) => Promise.all([Decline.call(o), Approved.wait(o)]).catch(() => "declined")), "declined");
  const ledger: string[] = [];
  const work = (o: Orchestration) => o.go(() => Charge.call(o, order).then(() => Charge.call(o, order)));
  await run((o) => Promise.all([Decline.call(o), o.go(() => Approved.wait(o)), work(o)]).catch(declined), ledger);
  assert.deepEqual(ledger, ["charge", "charge"]);
});

async function approveLater(node: TestNode): Promise<void> {
  await node.sleep("1h");
  await node.client.raise("main", Approved);
}

function declined(error: unknown): void {
  if (!(error instanceof Declined)) throw error;
}

for (const [name, wait] of Object.entries<(o: Orchestration) => PromiseLike<unknown>>({
  "a wait": (o) => Approved.wait(o),
  "a wait with a timeout": (o) => Approved.wait(o, { timeout: "1d" }),
  "a future": (o) => Approved.receive(o),
  "a race": (o) => o.race([Approved.receive(o), o.timer("1d")]),
  "a scope": (o) => o.within("1d", () => Approved.wait(o)),
  "a branch": (o) => o.go(() => Approved.wait(o)),
  "Array.fromAsync": (o) => Array.fromAsync([1], async () => await Approved.wait(o)),
  "a helper that waits later": async (o) => {
    const inner = async () => await Approved.wait(o);
    await o.sleep("1m");
    await inner();
  },
})) {
  test(`a failed Promise.all leaves the event to the code after it, and not to ${name}`, async () => {
    assert.equal(await run(async (o) => {
      await Promise.all([wait(o), Decline.call(o)]).catch(declined);
      await o.sleep("2m");
      return Approved.wait(o, { timeout: "2h" });
    }, [], approveLater), true);
  });
}

test("a failed Promise.all cancels no wait that the code still has", async () => {
  const group = (o: Orchestration, ...members: PromiseLike<unknown>[]) => Promise.all([...members, Decline.call(o), o.sleep("9d")]).catch(declined);
  const again = (start: (o: Orchestration) => PromiseLike<unknown>) => async (o: Orchestration) => {
    const approval = start(o);
    await group(o, approval);
    await o.sleep("1m");
    await approval;
  };
  await run(again((o) => Approved.receive(o)), [], approveLater);
  await run(again((o) => o.go(() => o.sleep("1h"))));
  await run(async (o) => {
    const approval = o.go(() => Approved.wait(o));
    const later = o.go(() => approval);
    await group(o, approval);
    await o.sleep("1m");
    await later;
  }, [], approveLater);
  await run(async (o) => (await Promise.all([Approved.wait(o), group(o)])).length, [], approveLater);
  await assert.rejects(run(again((o) => Approved.wait(o))), /parked.*awaits it again/);
  await assert.rejects(run(again((o) => o.go(() => Approved.wait(o)))), /parked.*awaits it again/);
});

test("a block lets the members of a failed Promise.all finish their work, but not their waits", async () => {
  const ledger: string[] = [];
  await run(async (o) => {
    const work = async () => {
      await Charge.call(o, order);
      await Charge.call(o, order);
      await o.scope(() => o.waitUntil(() => false)).catch(async (error: unknown) => error instanceof Canceled && await Refund.call(o, order));
    };
    await Promise.all([Promise.reject(new Declined()), work(), o.sleep("99d")]).catch(declined);
  }, ledger);
  assert.deepEqual(ledger, ["charge", "charge", "refund"]);
});

test("a chain on a future may be awaited later", async () => {
  assert.equal(await run(async (o) => {
    const paid = Charge.start(o, order).then(() => "paid");
    await o.sleep("1h");
    return await paid;
  }), "paid");
});

test("a mistake is found in a path with parentheses", async () => {
  const mistake = runInThisContext("(function total(order) { return order.cents; })", { filename: "/app/(shop)/total.js" }) as () => void;
  await assert.rejects(run(async (o) => {
    try {
      mistake();
    } catch {
      await Refund.call(o, order);
    }
  }), /total\.js:1: TypeError/);
});

test("the work on a message reaches the next execution", async () => {
  const Month = new Orchestrator("month", { input: z.object({ month: z.number(), cents: z.number() }), output: z.number() });
  await using node = new TestNode();
  node.bind(Charge, (attempt) => node.sleep("5m", attempt));
  node.bind(Month, async (o, loan) => {
    if (loan.month++ > 0) return loan.cents;
    o.background(async () => {
      await Approved.wait(o);
      await Charge.call(o, order);
      loan.cents -= order.cents;
    });
    await o.sleep("1m");
    return Month.continueAsNew(o, loan);
  });
  await node.client.startAndRaise(Month, "loan", Approved, undefined, { input: { month: 0, cents: 100 } });
  assert.equal(await node.client.result(Month, "loan"), 95);
});

test("deferred promises, callbacks and async generators work", async () => {
  const ledger: string[] = [];
  await run(async (o) => {
    const { promise, resolve, reject } = Promise.withResolvers();
    Approved.wait(o).then(resolve, reject);
    await promise;
    async function* pay() {
      yield await Charge.call(o, order);
    }
    let done = false;
    pay().next().then(() => (done = true));
    await o.waitUntil(() => done);
    for await (const paid of pay()) await Refund.call(o, order).then(() => paid);
  }, ledger, approveLater);
  assert.deepEqual(ledger, ["charge", "charge", "refund"]);
});

test("Array.fromAsync and AsyncDisposableStack await their callbacks", async () => {
  const ledger: string[] = [];
  assert.deepEqual(await run(async (o) => {
    const refund = async () => await Refund.call(o, order);
    await using stack = new AsyncDisposableStack();
    stack.defer(refund);
    stack.adopt(1, () => refund());
    stack.use({ [Symbol.asyncDispose]: refund });
    await using _moved = stack.move();
    await Array.fromAsync([1, 2].map(async (n) => await o.sleep(n)));
    return await Array.fromAsync([1, 2], async (n, i) => await Charge.call(o, order).then(() => n + i));
  }, ledger), [1, 3]);
  assert.deepEqual(ledger, ["charge", "charge", "refund", "refund", "refund"]);
});

test("the end of a test reports a parked run", async () => {
  const node = new TestNode();
  const parked = Promise.withResolvers<undefined>();
  node.bind(Charge, () => realSleep(100));
  node.bind(Main, async (o) => {
    await Charge.call(o, order);
    parked.resolve(undefined);
    throw new TypeError("a bug");
  });
  await node.client.start(Main, "main");
  await parked.promise;
  await assert.rejects(node.stop(), /a bug/);
});

test("an integer that a number would round does not fit", async () => {
  const receive = async (json: string, input: Schema) => {
    await using node = new TestNode();
    node.bind(new Orchestrator("main", { input }), () => undefined);
    const sender = { name: "main", input: { encode: () => json }, output: Main.output } as unknown as typeof Main;
    await node.run(sender);
  };
  await assert.rejects(receive('{"id":9007199254740993}', unchecked()), /value\.id is an integer beyond/);
  await assert.rejects(receive("-9007199254740993", z.coerce.string()), /integer beyond/);
  await receive('[9007199254740991,1e21,0.12345678901234567,"a 9007199254740993"]', unchecked());
});

test("a run may leave a started step, log, and race plain values", async () => {
  const ledger: string[] = [];
  assert.equal(await run((o) => {
    Charge.start(o, order);
    console.log("");
    return Promise.race([Promise.resolve(1), Promise.resolve(2)]);
  }, ledger), 1);
  assert.deepEqual(ledger, ["charge"]);
});

test("activities use native races and timers between the steps of many runs", async () => {
  await using node = new TestNode();
  const Next = new Activity("next", { input: z.number(), output: z.number() });
  const Count = new Orchestrator("count", { input: z.number(), output: z.number() });
  node.bind(Next, (_, n) => Promise.race([realSleep(1, n + 1), new Promise<number>(() => undefined)]));
  node.bind(Count, async (o, n) => Next.call(o, await Next.call(o, await Next.call(o, n))));
  const starts = Array.from({ length: 30 }, (_, i) => 10 * i);
  assert.deepEqual(await Promise.all(starts.map((n) => node.run(Count, n))), starts.map((n) => n + 3));
});
