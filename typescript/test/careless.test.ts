/* eslint-disable @typescript-eslint/no-floating-promises -- these are the mistakes under test */
import assert from "node:assert/strict";
import { once } from "node:events";
import { stat } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { after, test } from "node:test";
import { setTimeout as realSleep } from "node:timers/promises";
import { Activity, defineError, ExternalEvent, type Orchestration, Orchestrator, Saga, unchecked } from "@reprise-run/sdk";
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

async function run(code: (o: Orchestration) => unknown, ledger: string[] = []): Promise<unknown> {
  await using node = new TestNode();
  node.bind(Charge, () => void ledger.push("charge"));
  node.bind(Refund, () => void ledger.push("refund"));
  node.bind(Decline, () => {
    throw new Declined();
  });
  node.bind(Main, code);
  return await node.run(Main);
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

parks("a forgotten await", /await it, or use start/, [], async (o) => {
  Charge.call(o, order); // here: a forgotten await
  await Refund.call(o, order);
});

parks("a forgotten sleep", /await it, or use start/, [], (o) => {
  o.sleep("1h"); // here: a forgotten sleep
});

parks("a forgotten helper", /o\.background/, [], (o) => {
  const pay = async () => {
    await Charge.call(o, order); // here: a forgotten helper
  };
  pay();
});

parks("a forgotten helper that fails", /nothing has awaited it/, [], async (o) => {
  const pay = async () => {
    await Decline.call(o); // here: a forgotten helper that fails
  };
  pay();
  await o.sleep("1h");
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

test("a helper may fail before it is awaited", async () => {
  assert.equal(await run(async (o) => {
    const pay = (async () => await Decline.call(o))();
    await o.sleep("1h");
    return pay.catch((error: unknown) => error instanceof Declined);
  }), true);
});

test("the code may return after Promise.all has failed", async () => {
  assert.equal(await run((o) => Promise.all([Decline.call(o), Approved.wait(o)]).catch(() => "declined")), "declined");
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
