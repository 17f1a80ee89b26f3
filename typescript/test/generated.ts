// Runs the programs that internal/testing/outcomes generates, as a worker. Its interpret.go is the model, and explains the report.
import {
  type Action, Activity, type ActivityOptions, type Attempt, type ChildOptions, CompensationError, defineError, Entity, type EntityContext, ExternalEvent,
  type Future, Operation, type Orchestration, Orchestrator, OutcomeUnknown, RepriseError, Canceled, Saga, type Schema, Stream, Timeout, unchecked,
  Update, Worker,
} from "@reprise-run/sdk";
import { z } from "zod";

interface Step { Do: string; Path: string; With?: string[]; Steps?: Step[] }
interface Job { Path: string; Steps: Step[]; Seen?: Report; Kept?: string[] }
interface Call { Path: string; After?: string; Time?: number; Keyless?: boolean; Beats?: boolean }
interface Entry { Path: string; Instance: string; Receipt?: string; Void?: boolean }
interface Answer { Receipt: string; Error: string; Code: string; Aborted: boolean; Unknown: boolean }
type Report = Record<string, Sight>;
interface Sight {
  Receipt?: string; Asked?: string; Announced?: boolean; Error?: string; Causes?: number;
  Saga?: string; Place?: number; SagaFailed?: boolean; ToCheck?: boolean; GivenUp?: string; TakenBack?: boolean;
  From?: string; To?: string; Ended?: number; Unseen?: boolean; Canceled?: boolean;
}

const settings = JSON.parse(process.argv[2] ?? "") as {
  Name: string; Addresses: string[]; Services: string; Grace: `${number}s`; Causes: Record<string, number>;
  Attempts: number; ShortLimit: number; Lag: number; LongLimit: number;
};
const { ShortLimit: shortLimit, Lag: lag, LongLimit: longLimit } = settings;

const receipt = z.string();
const Interpret = new Orchestrator("interpret", { input: unchecked<Job>(), output: z.array(receipt) });
const Act = new Activity("act", { input: unchecked<Call>(), output: receipt });
const Refund = new Activity("refund", { input: unchecked<Call>() });
const Recall = new Activity("recall", { input: unchecked<Job>() });
const Account = new Entity("account", { state: unchecked<{ Entries: Entry[] }>(), initial: { Entries: [] } });
const operationOf = (name: string) => new Operation(Account, name, { input: unchecked<Entry>(), output: receipt });
const Passed = new Stream("passed", { item: z.string() });
const GivenUp = defineError("outcomes.given_up");

const has = (s: Step, ...some: string[]) => some.some((feature) => s.Do === feature || s.With?.includes(feature));
const programOf = (path: string) => path.split(".")[0] ?? "";
/** The test reads these lines. They let fates strike. */
const tell = (...words: string[]) => console.log(words.join("\t"));

/** What the tasks of an execution share. */
class Progress {
  readonly seen: Report;
  ended = 0;
  /** The package does not say whether a scope is canceled, so this says whether any step was. */
  canceled: boolean;

  constructor(seen: Report) {
    this.seen = seen;
    this.canceled = Object.values(seen).some((saw) => saw.Canceled);
  }

  of(path: string): Sight {
    return (this.seen[path] ??= {});
  }

  fail(path: string, error: unknown): void {
    if (!(error instanceof RepriseError)) throw error;
    const found = Object.entries(settings.Causes).filter(([code]) => error.codes.includes(code) || (code.includes(" ") && error.message.includes(code)));
    Object.assign(this.of(path), { Error: error.message.slice(0, 200).toWellFormed(), Causes: found.reduce((all, [, bit]) => all | bit, 1) });
    this.canceled ||= error instanceof Canceled;
  }

  /** Runs fn, and notes its outcome as that of a step. */
  async note<T>(o: Orchestration, path: string, fn: () => PromiseLike<T>): Promise<T> {
    try {
      return await fn();
    } catch (error) {
      this.fail(path, error);
      throw error;
    } finally {
      Object.assign(this.of(path), { To: o.now().toISOString(), Ended: ++this.ended, Canceled: this.canceled });
    }
  }
}

/** What the interpreter knows at a step. */
interface Frame {
  o: Orchestration;
  run: Progress;
  saga: { steps: Saga; path: string; paths: string[] };
  last?: string;
  /** The futures of the Select that the step is a case of. */
  racers?: [Step, Future<unknown>][];
}

async function interpret(o: Orchestration, job: Job): Promise<string[]> {
  tell("run", job.Path, o.instanceId, o.parent?.instanceId ?? "");
  const run = new Progress(job.Seen ?? {});
  const next = job.Steps.find((s) => s.Do === "Continue");
  const end = next ? job.Steps.indexOf(next) : job.Steps.length;
  let kept = job.Kept ?? [];
  try {
    kept = kept.concat(await inSaga({ o, run }, job.Path, job.Steps.slice(0, end)));
    if (!next) run.of(job.Path);
  } catch (error) {
    run.fail(job.Path, error);
    throw error;
  } finally {
    o.setCustomStatus(run.seen);
  }
  if (!next) return kept;
  tell("Reached", next.Path);
  tell("Passed", next.Path);
  return Interpret.continueAsNew(o, { Path: job.Path, Steps: job.Steps.slice(end + 1), Seen: run.seen, Kept: kept });
}

async function inSaga(f: Omit<Frame, "saga">, path: string, steps: Step[]): Promise<string[]> {
  const paths: string[] = [];
  let givenUp: string | undefined;
  try {
    return await Saga.run(f.o, async (saga) => {
      try {
        return await sequence({ ...f, saga: { steps: saga, path, paths } }, steps);
      } catch (error) {
        givenUp = f.o.now().toISOString();
        throw error;
      }
    });
  } catch (error) {
    for (const saw of paths.map((each) => f.run.of(each))) {
      saw.SagaFailed = true;
      saw.ToCheck ||= error instanceof CompensationError;
      if (givenUp) saw.GivenUp = givenUp;
    }
    throw error;
  }
}

async function sequence(f: Frame, steps: Step[]): Promise<string[]> {
  const kept: string[] = [];
  for (const s of steps) {
    kept.push(...await step(f, s));
    f = { ...f, last: f.run.of(s.Path).Receipt };
  }
  return kept;
}

/** Runs a step with the options that all kinds have. */
async function step(f: Frame, s: Step): Promise<string[]> {
  const { o, run } = f;
  tell("Reached", s.Path);
  run.of(s.Path).From = o.now().toISOString();
  const body = (inner: Orchestration) => perform({ ...f, o: inner }, s);
  try {
    return await run.note(o, s.Path, () => {
      if (has(s, "Within")) return o.within(shortLimit, body);
      if (has(s, "Scoped")) return o.scope(body);
      return has(s, "Shielded") ? o.shielded(body) : body(o);
    });
  } catch (error) {
    if (has(s, "Caught") && error instanceof RepriseError) return [];
    throw error;
  } finally {
    tell("Passed", s.Path);
  }
}

async function perform(f: Frame, s: Step): Promise<string[]> {
  const { o } = f;
  const saw = f.run.of(s.Path);
  const steps = s.Steps ?? [];
  switch (s.Do) {
    case "Charge": case "Mail": case "Check": {
      const call: Call = { Path: s.Path, Keyless: s.Do === "Check", Beats: has(s, "Heartbeat") };
      if (has(s, "Chained")) call.After = f.last ?? "";
      if (has(s, "Dated")) call.Time = o.now().getTime();
      const got = (saw.Receipt = await begin(f, s, Act.with(optionsOf(s)), Refund.with({ local: has(s, "LocalUndo") }), call));
      if (!got || s.Do === "Check") return [];
      Passed.publish(o, `${s.Path} ${got}`);
      Passed.publish(o, s.Path);
      saw.Announced = true;
      return [got];
    }
    case "Book": case "Peek": {
      const account = Account.key(programOf(s.Path));
      const entry = { Path: s.Path, Instance: o.instanceId };
      saw.Receipt = await begin(f, s, operationOf(s.Do.toLowerCase()).on(account), operationOf("unbook").on(account), entry);
      return saw.Receipt && s.Do === "Book" ? [saw.Receipt] : [];
    }
    case "Signal":
      await operationOf("signal").signal(o, Account.key(programOf(s.Path)), { Path: s.Path, Instance: o.instanceId });
      return [];
    case "Child":
      return (await begin(f, s, Interpret.with(childOptionsOf(s)), Recall, { Path: s.Path, Steps: steps })) ?? [];
    case "Event":
      saw.Receipt = await wait(f, s, new ExternalEvent(s.Path, { data: receipt }).receive(o));
      return [];
    case "Update": {
      const asked = await new Update(s.Path, { input: receipt, output: receipt }).receive(o);
      Object.assign(saw, { Asked: asked.input, Receipt: `${s.Path}#${o.now().getTime()}` });
      asked.reply(saw.Receipt ?? "");
      return [];
    }
    case "Sleep":
      await wait(f, s, o.timer(lag / 2));
      return [];
    case "Silence":
      try {
        await o.withTimeout(lag, new ExternalEvent("objection").receive(o));
      } catch (error) {
        if (!(error instanceof Timeout)) throw error;
      }
      return [];
    case "Fail":
      throw new GivenUp("the program gives up");
    case "Sequence":
      return sequence(f, steps);
    case "Saga":
      return inSaga(f, s.Path, steps);
    case "FanIn":
      return (await Promise.all(steps.map((branch) => step(f, branch)))).flat();
    case "Parallel": case "Race":
      return o.scope((scope) => parallel({ ...f, o: scope }, s));
    case "Select":
      return select(f, steps);
    case "Fallback":
      return fallback(f, steps);
    case "Background":
      o.background((inner) => Promise.allSettled([sequence({ ...f, o: inner }, steps)])); // the report has the errors
      return [];
  }
  throw new TypeError(`step ${s.Path} cannot be a ${s.Do}`);
}

/** Starts an action, as a step of the saga if it has an undo, and waits for it. */
async function begin<In, Out>(
  f: Frame, s: Step, action: Action<Schema<In>, Schema<Out>>, undo: Action<Schema<In>, Schema | undefined>, input: In,
): Promise<Out | undefined> {
  const args = [input] as never as [never];
  if (has(s, "NoUndo", "Check", "Peek")) return wait(f, s, action.start(f.o, ...args));
  const future = f.saga.steps.start(action, undo, ...args);
  const saw = Object.assign(f.run.of(s.Path), { Saga: f.saga.path, Place: f.saga.paths.push(s.Path) - 1 });
  try {
    return await wait(f, s, future);
  } catch (error) {
    if (has(s, "TakenBack")) {
      saw.TakenBack = true;
      saw.ToCheck = await f.saga.steps.undo(future).then(() => false, () => true);
    }
    throw error;
  }
}

/** Waits for a future as the options of its step say, or leaves it alone. */
async function wait<T>(f: Frame, s: Step, future: Future<T>): Promise<T | undefined> {
  f.racers?.push([s, future]);
  if (!f.racers && !has(s, "Forgotten")) return has(s, "Impatient") ? f.o.withTimeout(shortLimit, future) : future;
  f.run.of(s.Path).Unseen = true;
  return undefined;
}

/** Waits for all branches. In a Race, the first that ends cancels the others, and only its error counts. */
async function parallel(f: Frame, s: Step): Promise<string[]> {
  const ended: Promise<string[]>[] = [];
  const results = await Promise.allSettled((s.Steps ?? []).map((branch) => {
    const outcome = step(f, branch);
    return outcome.finally(() => {
      if (ended.push(outcome) === 1 && s.Do === "Race") f.o.cancel();
    });
  }));
  await (s.Do === "Race" ? ended[0] : Promise.all(ended));
  return results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
}

/** Starts all steps, and looks only at the first that ends. */
async function select(f: Frame, steps: Step[]): Promise<string[]> {
  const racers: [Step, Future<unknown>][] = [];
  await sequence({ ...f, racers }, steps);
  const winner = racers[await f.o.race(racers.map(([, future]) => future))];
  if (!winner) throw new RangeError("the winner has not run");
  const [{ Path }, future] = winner;
  const saw = Object.assign(f.run.of(Path), { Unseen: false });
  const value = await f.run.note(f.o, Path, () => future);
  return typeof value === "string" ? [(saw.Receipt = value)] : (value as string[] | undefined) ?? [];
}

async function fallback(f: Frame, [first, ...others]: Step[]): Promise<string[]> {
  try {
    return first ? await step(f, first) : [];
  } catch (error) {
    if (others.length === 0 || !(error instanceof RepriseError)) throw error;
    return fallback(f, others);
  }
}

const retry = { attempts: settings.Attempts, first: 100 };

function optionsOf(s: Step): ActivityOptions {
  const options: ActivityOptions = { local: has(s, "Local"), atMostOnce: has(s, "AtMostOnce") };
  if (has(s, "Timeout", "Hangs")) options.timeout = shortLimit;
  if (has(s, "Retry")) options.retry = retry;
  else if (options.timeout && has(s, "Stubborn") && !options.atMostOnce) options.retry = { attempts: 1 }; // each attempt is late
  if (has(s, "ScheduleToStart")) options.scheduleToStart = longLimit;
  if (has(s, "ScheduleToClose")) options.scheduleToClose = longLimit;
  if (has(s, "Heartbeat")) options.heartbeatTimeout = longLimit;
  if (has(s, "Limited")) options.limiter = { name: "shared", calls: { count: 4, per: "1s" } };
  return options;
}

function childOptionsOf(s: Step): ChildOptions {
  const options: ChildOptions = {};
  if (has(s, "Retry")) options.retry = retry;
  if (has(s, "Timeout")) options.timeout = shortLimit;
  if (has(s, "Queued")) Object.assign(options, { queue: { name: s.Path.split(".").length === 2 ? "children" : "inner", perKey: 1 }, queueKey: programOf(s.Path) });
  return options;
}

async function post(verb: string, body: object): Promise<Answer> {
  // A connection that is used again may have been closed, and the request would fail for a cause that the judge does not know.
  const response = await fetch(`${settings.Services}/${verb}`, { method: "POST", body: JSON.stringify(body), headers: { connection: "close" } });
  return await response.json() as Answer;
}

/** Calls a service of the test. It passes an abort on, and still waits for the answer. */
async function ask(attempt: Attempt, verb: string, call: Call): Promise<string> {
  const { signal } = attempt;
  signal.throwIfAborted();
  if (call.Beats && verb === "act") attempt.heartbeat(call.Path);
  const ID = crypto.randomUUID();
  signal.addEventListener("abort", () => void post("abort", { ID }));
  const answer = await post(verb, { ...call, ID, Key: call.Keyless ? "" : attempt.key, Instance: attempt.instanceId, Attempt: attempt.number });
  if (!answer.Error) return answer.Receipt;
  const error: unknown = answer.Aborted ? signal.reason : answer.Code ? new (defineError(answer.Code))(answer.Error) : new Error(answer.Error);
  throw answer.Unknown ? new OutcomeUnknown(answer.Error, { cause: error }) : error;
}

function book({ state }: EntityContext<{ Entries: Entry[] }>, entry: Entry): string {
  const Receipt = `${entry.Path}#${state.Entries.length}`;
  tell("Began", entry.Path);
  state.Entries.push({ ...entry, Receipt });
  tell("Acted", entry.Path);
  return Receipt;
}

const worker = new Worker({ addresses: settings.Addresses, name: settings.Name, program: "1", grace: settings.Grace });
worker.bind(Interpret, interpret);
worker.bind(Act, (attempt, call) => ask(attempt, "act", call));
worker.bind(Refund, async (attempt, call) => { await ask(attempt, "refund", call); });
worker.bind(Recall, async (attempt, { Path }) => { await ask(attempt, "refund", { Path }); });
worker.bind(operationOf("book"), book);
worker.bind(operationOf("signal"), book);
worker.bind(operationOf("peek"), ({ state }, { Path }) => `${Path}#${state.Entries.length}`);
worker.bind(operationOf("unbook"), ({ state }, { Path, Instance }) => {
  for (const entry of state.Entries) entry.Void ||= entry.Path === Path && entry.Instance === Instance;
  tell("Undone", Path);
  return "";
});
await worker.start();
tell("ready");
await worker.run();
