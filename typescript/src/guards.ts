// Watches what orchestrators do with JavaScript's own tools. Code outside a run is never affected.
import { createHook, executionAsyncResource } from "node:async_hooks";
import { Socket } from "node:net";
import type { Block, Execution } from "./execution.ts";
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
  watchFromAsync();
  watchDisposal();
  watchFetch();
  watchSockets();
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

type Method = (this: object, ...args: unknown[]) => unknown;

/** Replaces a built-in method for the code of a step. */
function intercept(owner: object, key: PropertyKey, call: (native: Method, self: object, args: unknown[]) => unknown): void {
  Reflect.set(owner, key, new Proxy(Reflect.get(owner, key) as Method, {
    apply: (native, self: object, args: unknown[]) => (steppingBlock() ? call(native, self, args) : native.apply(self, args)),
  }));
}

/** V8's hooks do not see the awaits of built-in functions. This records that waiter awaits the results of a callback. */
function awaitedBy(waiter: object, callback: unknown): unknown {
  if (typeof callback !== "function") return callback;
  return new Proxy(callback, { apply: (fn, self, args) => link(Reflect.apply(fn, self, args), waiter) });
}

function link(value: unknown, waiter: object): unknown {
  if (typeof (value as Partial<PromiseLike<unknown>> | undefined)?.then !== "function") return value;
  const promise = Promise.resolve(value);
  nodeOf(promise).waiters.push(nodeOf(waiter));
  return promise;
}

/** Returns the promise of a built-in function that goes on for as long as its callbacks. */
function resultOf(waiter: object, result: unknown): unknown {
  const node = nodeOf(result as object);
  nodeOf(waiter).waiters.push(node);
  const [caller] = callSites(8, resultOf).map(siteOf).filter(({ owner }) => owner !== "package");
  if (caller?.owner === "user") steppingBlock()?.execution.promises.mustAwait(node, caller.at);
  return result;
}

function watchFromAsync(): void {
  intercept(Array, "fromAsync", (native, self, [items, map, ...rest]) => {
    const call = {};
    for (const item of Array.isArray(items) ? items : []) if (item instanceof Promise) link(item, call);
    return resultOf(call, native.call(self, items, awaitedBy(call, map), ...rest));
  });
}

function watchDisposal(): void {
  const { prototype } = AsyncDisposableStack;
  intercept(prototype, "defer", (native, stack, [dispose]) => native.call(stack, awaitedBy(stack, dispose)));
  intercept(prototype, "adopt", (native, stack, [value, dispose]) => native.call(stack, value, awaitedBy(stack, dispose)));
  intercept(prototype, "use", (native, stack, [value]) => {
    const dispose = (value as Partial<AsyncDisposable> | undefined)?.[Symbol.asyncDispose];
    native.call(stack, typeof dispose === "function" ? { [Symbol.asyncDispose]: awaitedBy(stack, dispose.bind(value)) } : value);
    return value;
  });
  intercept(prototype, "move", (native, stack) => {
    const moved = native.call(stack) as object;
    nodeOf(stack).waiters.push(nodeOf(moved));
    return moved;
  });
  for (const key of ["disposeAsync", Symbol.asyncDispose]) intercept(prototype, key, (native, stack) => resultOf(stack, native.call(stack)));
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

/** A query on a pooled connection starts no resource; it only writes. */
function watchSockets(): void {
  for (const key of ["_write", "_writev"]) {
    const native = Reflect.get(Socket.prototype, key) as Method;
    Reflect.set(Socket.prototype, key, function write(this: Socket, ...args: unknown[]): unknown {
      const execution = ambient.getStore()?.execution;
      if (execution?.asked && this !== process.stdout && this !== process.stderr) beganIO(execution, originOf(callSites(64, write)));
      return native.apply(this, args);
    });
  }
}

/** The user's line, and the libraries that work for it. */
interface Origin {
  at: string | undefined;
  libraries: string[];
}

/** The origins of ticks and the like, whose own stacks do not reach the user's code. */
const origins = new WeakMap<object, Origin>();

/** A library that has called the user's code, as p-limit does, has no part in what that code does. */
function originOf(calls: NodeJS.CallSite[]): Origin {
  const stack = calls.filter((call) => !call.isAsync()).map(siteOf);
  const end = stack.findIndex(({ owner }) => owner === "user" || owner === "package");
  const earlier = end < 0 ? origins.get(executionAsyncResource()) : undefined;
  const libraries = (end < 0 ? stack : stack.slice(0, end)).flatMap(({ library }) => library ?? []);
  return {
    at: calls.map(siteOf).find(({ owner }) => owner === "user")?.at ?? earlier?.at,
    libraries: [...new Set([...libraries, ...earlier?.libraries ?? []])],
  };
}

function beganIO({ promises: { busy } }: Execution, { at, libraries }: Origin): void {
  for (const library of libraries) busy.set(library, at ?? busy.get(library));
}

const realIO = new Set(["FSREQPROMISE", "FSREQCALLBACK", "GETADDRINFOREQWRAP", "TCPWRAP", "PROCESSWRAP"]);
const realWork = new Set([...realIO, "fetch", "Timeout", "Immediate"]);

/**
 * Is called for each timer, socket and the like. If the user's own code starts one, that is a bug. A library, such as a logger,
 * may start one that nobody waits for. Then its line is only kept, in case the run gets stuck.
 */
function onResource(_id: number, type: string, _trigger?: number, resource?: object): void {
  const execution = ambient.getStore()?.execution;
  if (!execution?.asked) return;
  const calls = callSites(64, onResource);
  const sites = calls.map(siteOf);
  if (sites.some(({ at }) => at.startsWith("node:internal/console"))) return;
  if (realIO.has(type)) beganIO(execution, originOf(calls));
  else if (resource) origins.set(resource, originOf(calls));
  if (!execution.stepping) return;
  const outside = sites.filter(({ owner }) => owner === "user" || owner === "library");
  const own = outside.find(({ owner }) => owner === "user");
  if (own) execution.beganRealWork(own.at, own === outside[0] && realWork.has(type));
}
