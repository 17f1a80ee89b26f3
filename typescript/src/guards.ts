// Watches what orchestrators do with JavaScript's own tools. Code outside a run is never affected.
import { createHook } from "node:async_hooks";
import type { Block } from "./execution.ts";
import { ambient, nodeOf } from "./promises.ts";
import { callSites, checkSitesAreKnown, here, siteOf } from "./site.ts";

let installed = false;

/** A process that runs no orchestrator keeps its globals as they are. */
export function installGuards(): void {
  if (installed) return;
  checkSitesAreKnown();
  installed = true;
  guardRace("race");
  guardRace("any");
  watchGroup("all");
  watchGroup("allSettled");
  watchFetch();
  catchRejections();
  createHook({ init: onResource, trackPromises: false }).enable();
}

function steppingBlock(): Block | undefined {
  const block = ambient.getStore();
  return block?.execution.stepping ? block : undefined;
}

type Combinator = (this: PromiseConstructor, values: Iterable<unknown>) => Promise<unknown>;

function replace(name: "race" | "any" | "all" | "allSettled", wrap: (native: Combinator) => Combinator): void {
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

/** A group must not hide a bug of a member, or a wait for real I/O. And a failed Promise.all leaves its other members behind. */
function watchGroup(name: "all" | "allSettled"): void {
  replace(name, (native) => function group(values) {
    const block = steppingBlock();
    if (!block) return native.call(this, values);
    const { execution } = block;
    const { at, owner } = siteOf(callSites(1, group)[0]);
    const members = Array.from(values, (value) => Promise.resolve(value));
    const outcome = native.call(this, members);
    const node = nodeOf(outcome);
    let pending = members.length;
    const onEnd = () => {
      if (--pending === 0) block.leftovers.delete(node);
      if (owner === "user" && !execution.stepping) execution.waitedForRealWork(at);
    };
    for (const member of members) {
      nodeOf(member).waiters.push(node);
      member.then(onEnd, (error: unknown) => {
        onEnd();
        if (owner === "user") execution.parkIfBug(error);
      });
    }
    const result = outcome.catch((error: unknown) => {
      node.failed = true;
      if (pending > 0) execution.leaveBehind(block, node);
      throw error;
    });
    if (owner === "user") execution.promises.mustAwait(nodeOf(result), at);
    return result;
  });
}

/** A listener would not do: it would hide the rejections of other code, and other listeners would end the process for ours. */
function catchRejections(): void {
  const ours = new WeakSet<object>();
  const emit = Reflect.get(process, "emit") as (this: unknown, ...args: unknown[]) => boolean;
  Reflect.set(process, "emit", function (this: unknown, ...args: unknown[]): boolean {
    const [event, first, second] = args;
    if (event === "unhandledRejection") {
      const execution = ambient.getStore()?.execution;
      if (execution) {
        ours.add(second as object);
        execution.rejected(first);
        return true;
      }
    } else if (event === "rejectionHandled" && ours.has(first as object)) {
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
  const sites = callSites(64, onResource).map(siteOf);
  if (sites.some(({ at }) => at.startsWith("node:internal/console"))) return;
  const outside = sites.filter(({ owner }) => owner === "user" || owner === "library");
  const own = outside.find(({ owner }) => owner === "user");
  if (own) execution.beganRealWork(own.at, own === outside[0] && realWork.has(type));
}
