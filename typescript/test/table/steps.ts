// The descriptors and activities that the scenarios share. e2e/languages has the table, and the same code in Go.
import { Activity, type Attempt, defineError, Entity, ExternalEvent, Operation, type Orchestration, Orchestrator, Stream, Worker } from "@reprise-run/sdk";
import { z } from "zod";

export const worker = new Worker({ program: `typescript-${process.env.RELEASE ?? ""}`, grace: "5s" });

export const Declined = defineError("declined");

export const texts = { input: z.string(), output: z.string() };
export const Work = new Activity("work", texts);
export const Stubborn = new Activity("stubborn", texts);
export const Undo = new Activity("undo", texts);
export const Refund = new Activity("refund", { input: z.object({ Input: z.string(), Output: z.string().nullish(), Done: z.boolean() }), output: z.string() });
export const List = new Activity("list", {
  input: z.number(), output: z.object({ items: z.array(z.string()), next: z.number().optional() }), lists: true,
});
export const Resume = new Activity("resume", { output: z.string(), retry: { attempts: 2, first: 10 }, heartbeatTimeout: "1m" });
export const Speak = new Activity("speak", { output: z.string(), retry: { attempts: 2, first: 10 } });
export const Double = new Activity("double", texts);
export const Child = new Orchestrator("child", texts);

export const Yes = new ExternalEvent("yes", { data: z.string() });
export const No = new ExternalEvent("no", { data: z.string() });
export const Words = new Stream("words", { item: z.string() });

export const Account = new Entity("account", { state: z.number(), initial: 0 });
export const Add = new Operation(Account, "add", { input: z.number(), output: z.number() });
export const Tell = new Operation(Account, "tell", { input: z.string() });

/** Binds an orchestrator without an input. */
export function scenario(name: string, fn: (o: Orchestration) => Promise<string> | string) {
  const orchestrator = new Orchestrator(name, { output: z.string() });
  worker.bind(orchestrator, fn);
  return orchestrator;
}

/** Asks the test's ledger for an effect. The test decides when and how that ends. */
async function effect(attempt: Attempt, step: string, signal?: AbortSignal): Promise<string> {
  const query = new URLSearchParams({ hub: attempt.taskHub, run: attempt.instanceId, step, key: attempt.key });
  const { status } = await fetch(`http://${process.env.LEDGER ?? ""}/?${query.toString()}`, { method: "POST", signal });
  if (status === 402) throw new Declined("it was declined");
  if (status !== 204) throw new Error("the ledger is in trouble");
  return step;
}

worker.bind(Work, (attempt, step) => effect(attempt, step, attempt.signal));
worker.bind(Stubborn, (attempt, step) => effect(attempt, step));
worker.bind(Undo, (attempt, step) => effect(attempt, `undo-${step}`, attempt.signal));
worker.bind(Refund, (attempt, { Output }) => effect(attempt, `refund-${Output ?? ""}`, attempt.signal));
worker.bind(List, (_, page) => (page === 0 ? { items: ["a", "b"], next: 1 } : { items: ["c"] }));
worker.bind(Double, (_, text) => text + text);

worker.bind(Resume, (attempt) => {
  const saved = attempt.progress(z.string());
  attempt.heartbeat("half");
  return effect(attempt, `from-${saved ?? "start"}`, attempt.signal);
});

worker.bind(Speak, async (attempt) => {
  await Words.write(attempt, `attempt-${attempt.number}`);
  return effect(attempt, "a", attempt.signal);
});

worker.bind(Add, (e, amount) => {
  e.state += amount;
  if (e.state < 0) throw new Declined("it was declined");
  return e.state;
});

worker.bind(Tell, (e, run) => Yes.send(e, run, String(e.state)));
