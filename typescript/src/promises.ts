// Records what waits for each promise of a run. JavaScript does not say that, but it decides whether the code has forgotten
// an await, and whether a wait is still wanted. V8's hooks are on only during a step, so other code does not pay for them.
import { AsyncLocalStorage } from "node:async_hooks";
import { promiseHooks } from "node:v8";
import type { Block } from "./execution.ts";
import { callSites, siteOf } from "./site.ts";

/** The block to which the running code belongs. It follows each await. */
export const ambient = new AsyncLocalStorage<Block | undefined>();

/** One promise. */
export class Node {
  readonly id = ++lastId;
  /** The promises that cannot settle before this one. A call of a promise's `resolve` leaves no such trace. */
  readonly waiters: Node[] = [];
  pending = true;
  /** The host waits for it. */
  wanted = false;
  /** It is the result of `o.go`, so it is wanted until a failed Promise.all has left it behind. */
  isBranch = false;
  /** In how many steps a wait that leads to it was withdrawn. */
  withdrawals = 0;
  /** It is a Promise.all that has failed, so it waits for its members no more. */
  failed = false;
  /** For an async function: where its text begins. */
  code: number | undefined;
  /** For an async function that runs: the one below it on the stack. */
  below: Node | undefined;
  /** For an await: the async function that goes on after it. */
  resumes: Node | undefined;
  /** The call of an async function in which it was made. */
  readonly madeIn: number | undefined = running?.id;
}

/** What becomes of the result of a promise. */
export interface Fate {
  /** "detached" means that only callbacks get it, which may or may not pass it on. */
  is: "wanted" | "abandoned" | "detached";
  reached: Set<Node>;
}

const nodes = new WeakMap<object, Node>();
let lastId = 0;
/** The innermost async function. One that has returned a promise leaves no trace, so it stays here until its caller awaits. */
let running: Node | undefined;
/** The newest promise of an await, and its parent. */
let lastAwait: { node: Node; parent: Node } | undefined;
/** The promise whose microtask runs. */
let job: Node | undefined;
let open: Promises | undefined;
let stopHooks: (() => void) | undefined;

export function nodeOf(promise: object): Node {
  let node = nodes.get(promise);
  if (!node) nodes.set(promise, (node = new Node()));
  return node;
}

export function fateOf(start: Node, withBranches = true): Fate {
  const reached = new Set([start]);
  let is: Fate["is"] = "detached";
  for (const node of reached) {
    if (node.failed) is = "abandoned";
    else if (node.wanted || (withBranches && node.isBranch && fateOf(node, false).is !== "abandoned")) return { is: "wanted", reached };
    else for (const waiter of node.waiters) reached.add(waiter);
  }
  return { is, reached };
}

/** The promises of one run that need a look at the end of a step. */
export class Promises {
  /** The calls of the user's async functions in this step, with their lines. */
  readonly #calls = new Map<Node, string>();
  /** The pending ends of the user's chains of `then`. */
  readonly chains = new Map<Node, { at: string; block: Block }>();
  /** The pending promises that code resolves by hand. */
  readonly deferred = new Set<Node>();
  /** Those of them that a library has made in this step, with its directory. */
  readonly promisedBy = new Map<Node, string>();
  /** The libraries that have begun I/O for this step, with the user's line if that is known. */
  readonly busy = new Map<string, string | undefined>();

  beginStep(): void {
    this.promisedBy.clear();
    this.busy.clear();
    // eslint-disable-next-line @typescript-eslint/no-this-alias -- the hooks serve one step at a time
    open = this;
    stopHooks ??= promiseHooks.createHook({ init: onInit, before: onBefore, after: onAfter, settled: onSettled }) as () => void;
  }

  /** Returns the line of a call that is pending, and that nothing waits for. */
  endStep(): string | undefined {
    stopHooks?.();
    open = stopHooks = undefined;
    onAfter();
    const forgotten = this.#calls.entries().find(([node]) => node.pending && node.waiters.length === 0);
    this.#calls.clear();
    return forgotten?.[1];
  }

  mustAwait(node: Node, at: string): void {
    this.#calls.set(node, at);
  }
}

const chaining = new Set<string | null>(["then", "catch", "finally"]);

/** V8 names only a parent, so the top of the stack must say what makes the promise. */
function onInit(promise: Promise<unknown>, parentPromise: Promise<unknown> | undefined): void {
  const block = ambient.getStore();
  if (!open || block?.execution.promises !== open) return;
  const parent = parentPromise && nodeOf(parentPromise);
  const node = nodeOf(promise);
  // Other hooks add a frame of Node.js.
  const calls = callSites(5, onInit).filter((call) => !call.isAsync() && !call.getFileName()?.startsWith("node:"));
  const [top] = calls;
  if (top?.getFileName()) {
    const code = (top.getEnclosingLineNumber() ?? 0) * 2 ** 26 + (top.getEnclosingColumnNumber() ?? 0);
    if (parent) return onAwait(node, parent, code);
    node.code = code;
    node.below = running;
    running = node;
    const site = siteOf(top);
    if (site.owner === "user") open.mustAwait(node, calls.slice(1).map(siteOf).find(({ owner }) => owner === "user")?.at ?? site.at);
  } else if (parent) {
    parent.waiters.push(node);
    open.chains.delete(parent);
    const caller = calls.find((call) => !chaining.has(call.getFunctionName()));
    const { owner, at } = siteOf(caller);
    if (owner === "user") open.chains.set(node, { at, block });
    if (!caller && job) node.waiters.push(job); // that was resolved with a promise, and now follows it
  } else if (top?.isConstructor() || top?.getFunctionName() === "withResolvers") {
    const { owner, library } = siteOf(calls[1]);
    if (owner !== "package") open.deferred.add(node);
    if (library) open.promisedBy.set(node, library);
  }
}

function onAwait(node: Node, parent: Node, code: number): void {
  let caller = running;
  if (parent === lastAwait?.node) { // that was no await: V8 has wrapped a thenable, and named the function as the parent
    caller = lastAwait.parent;
    caller.waiters.pop();
    parent.waiters.length = 0;
    parent.resumes = undefined;
  } else {
    while (caller && (caller.code !== code || caller === parent)) caller = caller.below;
  }
  lastAwait = { node, parent };
  parent.waiters.push(node);
  open?.chains.delete(parent);
  if (caller?.code !== code) return; // an async generator
  node.waiters.push(caller);
  node.resumes = caller;
  running = caller.below;
}

function onBefore(promise: Promise<unknown>): void {
  job = nodes.get(promise);
  running = job?.resumes;
  if (running) running.below = undefined;
}

function onAfter(): void {
  job = running = lastAwait = undefined;
}

function onSettled(promise: Promise<unknown>): void {
  const node = nodes.get(promise);
  if (!node) return;
  node.pending = false;
  if (running === node) running = node.below;
  open?.chains.delete(node);
  open?.deferred.delete(node);
}
