// Watches what orchestrators do with JavaScript's own tools. Code outside a run is never affected.
import { AsyncLocalStorage, createHook } from "node:async_hooks";
import type { Block, Execution } from "./execution.ts";
import { callSites, here, isOwn, lineOf } from "./site.ts";

/** The block to which the running code belongs. It follows each await. */
export const ambient = new AsyncLocalStorage<Block | undefined>();

let installed = false;

/** A process that runs no orchestrator keeps its globals as they are. */
export function installGuards(): void {
  if (installed) return;
  installed = true;
  guardRace("race");
  guardRace("any");
  watchAll();
  watchFetch();
  catchRejections();
  createHook({ init: onResource, trackPromises: false }).enable();
}

function steppingBlock(): Block | undefined {
  const block = ambient.getStore();
  return block?.execution.stepping ? block : undefined;
}

type Combinator = (this: PromiseConstructor, values: Iterable<unknown>) => Promise<unknown>;

function replace(name: "race" | "any" | "all", wrap: (native: Combinator) => Combinator): void {
  const value = Object.defineProperty(wrap(Reflect.get(Promise, name)), "name", { value: name });
  Object.defineProperty(Promise, name, { value });
}

/** The loser of a native race would go on, and swallow the next event. A race whose cases all end within the step is harmless. */
function guardRace(name: "race" | "any"): void {
  replace(name, (native) => function (values) {
    const block = steppingBlock();
    if (!block) return native.call(this, values);
    const cases = Array.from(values, (value) => Promise.resolve(value));
    const forgive = block.execution.demand(here(), `Promise.${name} cannot cancel the durable work that loses; use o.race or o.within`);
    void Promise.allSettled(cases).then(forgive);
    return native.call(this, cases);
  });
}

/**
 * Promise.all rejects at the first error, and the code has not forgotten the work that is then still pending. It also shows a
 * wait for real I/O beside a durable one: such a case ends between two steps.
 */
function watchAll(): void {
  replace("all", (native) => function (values) {
    const block = steppingBlock();
    if (!block) return native.call(this, values);
    const at = here();
    const check = () => {
      if (!block.execution.stepping) block.execution.waitedForRealWork(at);
    };
    const cases = Array.from(values, (value) => Promise.resolve(value));
    if (isOwn(at)) for (const each of cases) each.then(check, check);
    return native.call(this, cases).catch((error: unknown) => {
      block.abandoned = (block.abandoned ?? 0) + 1;
      void Promise.allSettled(cases).then(() => (block.abandoned = (block.abandoned ?? 1) - 1));
      throw error;
    });
  });
}

/** A listener would not do: it would hide the rejections of other code, and other listeners would end the process for ours. */
function catchRejections(): void {
  const owners = new WeakMap<object, Execution>();
  const emit = Reflect.get(process, "emit") as (this: unknown, ...args: unknown[]) => boolean;
  Reflect.set(process, "emit", function (this: unknown, ...args: unknown[]): boolean {
    const [event, first, second] = args;
    if (event === "unhandledRejection") {
      const execution = ambient.getStore()?.execution;
      if (execution) {
        owners.set(second as object, execution);
        execution.rejected(second as object, first);
        return true;
      }
    } else if (event === "rejectionHandled" && owners.has(first as object)) {
      owners.get(first as object)?.handled(first as object);
      return true;
    }
    return emit.apply(this, args);
  });
}

/** On a connection that is open already, a request makes no socket. */
function watchFetch(): void {
  globalThis.fetch = new Proxy(fetch, {
    apply(native, self, args): unknown {
      onResource(0, "fetch");
      return Reflect.apply(native, self, args);
    },
  });
}

const realWork = new Set(["fetch", "Timeout", "Immediate", "FSREQPROMISE", "FSREQCALLBACK", "GETADDRINFOREQWRAP", "TCPWRAP", "PROCESSWRAP"]);

/**
 * Is called for each timer, socket and the like. If the user's own code starts one, that is a bug. A library, such as a logger,
 * may start one that nobody waits for. Then its line is only kept, in case the run gets stuck.
 */
function onResource(_id: number, type: string): void {
  const execution = steppingBlock()?.execution;
  if (!execution) return;
  const sites = callSites(64, onResource).filter((site) => site.getFileName());
  const fileOf = (site: NodeJS.CallSite) => site.getFileName() ?? "";
  if (sites.some((site) => fileOf(site).startsWith("node:internal/console"))) return;
  const outside = sites.filter((site) => !fileOf(site).startsWith("node:") && fileOf(site) !== __filename);
  const own = outside.find((site) => isOwn(fileOf(site)));
  if (own) execution.beganRealWork(lineOf(own), own === outside[0] && realWork.has(type));
}
