// The scenarios of all other features.
import { Activity, type Orchestration, Orchestrator, Query, Saga, Update } from "@reprise-run/sdk";
import { z } from "zod";
import { Account, Add, Child, Declined, Double, List, Refund, Resume, scenario, Speak, Tell, texts, Undo, Words, Work, worker, Yes } from "./steps.ts";

worker.bind(Child, (o, step) => Work.call(o, step));

scenario("parent", (o) => Child.call(o, "a", { id: `${o.instanceId}child`, tags: { team: "red" } }));

const Listener = scenario("listener", (o) => Yes.wait(o));

scenario("detach", async (o) => {
  const id = await Listener.startDetached(o, undefined, { id: `${o.instanceId}child` });
  await Yes.send(o, id, "hello");
  return id;
});

scenario("timers", async (o) => {
  const began = o.now();
  await o.sleep(20);
  const vote = await Yes.wait(o, { timeout: 10 });
  return `${vote ?? "no vote"}, slept: ${String(o.now().getTime() - began.getTime() >= 30)}`;
});

const Total = new Query("total", { output: z.number() });
const Raise = new Update("raise", { input: z.number(), output: z.number() });
const Order = new Update("order", texts);

scenario("handlers", async (o) => {
  let total = 0;
  Total.handle(o, () => total);
  Raise.check(o, (amount) => {
    if (amount < 0) throw new Declined("it was declined");
  });
  Raise.handle(o, (amount) => (total += amount));
  await o.waitUntil(() => total >= 10);
  o.setCustomStatus(total);
  o.setTag("total", String(total));
  return "enough";
});

scenario("received-update", async (o) => {
  const asked = await Order.receive(o);
  try {
    asked.reply(await Work.call(o, asked.input));
  } catch (error) {
    if (!(error instanceof Declined)) throw error;
    asked.refuse(error);
  }
  return Yes.wait(o);
});

scenario("race", async (o) => {
  const steps = [Work.start(o, "a"), Work.start(o, "b")];
  return await steps[await o.race(steps)] ?? "";
});

scenario("all", async (o) => (await o.all([Work.start(o, "a"), Work.start(o, "b")])).join(" "));

scenario("saga", (o) => Saga.run(o, async (saga) => {
  await saga.call(Work, Undo, "a");
  await saga.call(Work, Undo, "b");
  return saga.call(Work, Undo, "c");
}));

scenario("parallel-saga", (o) => Saga.run(o, async (saga) => {
  await saga.startWithOutput(Work, Refund, "a");
  saga.onFailure("the gift", (o) => Undo.call(o, "gift"));
  return (await Promise.all([saga.call(Work, Undo, "b"), saga.call(Work, Undo, "c")])).join(" ");
}));

scenario("saga-alternative", (o) => Saga.run(o, async (saga) => {
  const first = saga.start(Work, Undo, "a");
  await Yes.wait(o);
  await saga.undo(first);
  return saga.call(Work, Undo, "b");
}));

scenario("transfer", (o) => {
  const from = Account.key(`${o.instanceId}from`), to = Account.key(`${o.instanceId}to`);
  return o.critical([from, to], async (o) => {
    await Add.call(o, from, 5);
    await Work.call(o, "a");
    return String(await Add.call(o, to, 7));
  });
});

scenario("entity", async (o) => {
  const account = Account.key(o.instanceId);
  await Add.signal(o, account, 5);
  try {
    await Add.call(o, account, -6);
  } catch (error) {
    if (!(error instanceof Declined)) throw error;
    await Tell.signal(o, account, o.instanceId);
  }
  return Yes.wait(o);
});

scenario("map", async (o) => (await o.map(["a", "b", "c"], 2, (step) => Work.start(o, step))).join(" "));

scenario("batch", async (o) => {
  const { done, failed } = await o.batch(List, Work, { limit: 1, from: 0, tolerate: 1 });
  return `${done} done, ${failed} failed`;
});

for (const version of ["1", "2"]) {
  const Versioned = new Orchestrator("versioned", { output: z.string(), version });
  worker.bind(Versioned, (o) => Work.call(o, `v${version}-as-${o.version}`), { default: version === "1" });
}

const Rounds = new Orchestrator("rounds", { input: z.number(), output: z.string() });
worker.bind(Rounds, (o, left) => {
  if (left === 0) return Yes.wait(o);
  Work.start(o, `round${left}`);
  return Rounds.continueAsNew(o, left - 1);
});

scenario("stream", async (o) => {
  Words.publish(o, "first");
  const result = await Speak.call(o);
  Words.publish(o, "last");
  return result;
});

scenario("progress", (o) => Resume.call(o));

scenario("options", async (o) => {
  await Work.call(o, "a", { limiter: { name: "provider", calls: { count: 100, per: "1s" } }, limiterKey: "tenant" });
  await Work.call(o, "b", { retry: { attempts: 3, first: 10, backoff: 3 }, timeout: "1m", priority: 2, fairnessKey: "tenant" });
  await Work.call(o, "c", { atMostOnce: true, scheduleToClose: "1h" });
  return Work.call(o, "d", { local: true });
});

scenario("large", async (o) => String((await Double.call(o, "x".repeat(2_500_000))).length));

const Queued = new Orchestrator("queued", {
  ...texts, queue: { name: "line", perKey: 1 }, place: (step) => ({ key: step.slice(0, 1) }),
});
worker.bind(Queued, (o, step) => Work.call(o, step));

worker.schedule("yearly", new Orchestrator("double", texts), "tick", { cron: "0 0 1 1 *" });
worker.bind(new Orchestrator("double", texts), (o, text) => Double.call(o, text));

scenario("unfit-result", async (o) => {
  const approved = await new Activity("work", { input: z.string(), output: z.boolean() }).call(o, "false");
  return approved ? Work.call(o, "ship") : "refused";
});

scenario("bug", (o) => Saga.run(o, async (saga) => {
  await saga.call(Work, Undo, "a");
  return JSON.parse("{") as string;
}));

/** The second release has a patch before each of its two waits. */
async function patch(o: Orchestration, name: string): Promise<void> {
  if (process.env.RELEASE === "2" && await o.patched(name)) await Work.call(o, name);
}

scenario("replay", (o) => Saga.run(o, async (saga) => {
  const id = await o.newId();
  await patch(o, "early");
  await saga.call(Work, Undo, "a");
  await Double.call(o, id);
  await o.race([Yes.receive(o), o.timer(1)]);
  await Add.call(o, Account.key(o.instanceId), 1);
  await saga.call(Work, Undo, "b");
  await Yes.wait(o);
  await patch(o, "late");
  return saga.call(Work, Undo, "c");
}));
