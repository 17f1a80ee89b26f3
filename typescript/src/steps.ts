import type { OrchestrationContext, Task } from "@microsoft/durabletask-js";
import { Driver } from "./driver.ts";
import { partsOf } from "./tasks.ts";

/** A part of an orchestrator that gives a T. Run it with yield*. */
export type Steps<T> = AsyncGenerator<Task<unknown>, T, unknown>;

/** The context of each task that a descriptor has started. */
const contexts = new WeakMap<Task<unknown>, OrchestrationContext>();

/** Waits for a task, like yield, but keeps the type of its result: `const payment = yield* resultOf(paid)`. */
export function resultOf<T>(task: Task<T>): Steps<T> {
  const o = partsOf(task).map((part) => contexts.get(part)).find(Boolean);
  return watched(o, "resultOf", async function* () {
    return (yield task) as T;
  });
}

/** Runs clean-up that no cancellation refuses or interrupts: `yield* shielded(o, () => Release.call(o, item))`. */
export function shielded<T>(o: OrchestrationContext, body: () => Steps<T>): Steps<T> {
  return watched(o, "shielded", () => tagged(o, { "reprise.shielded": "true" }, body));
}

/** Gives tags to all calls of body. */
export async function* tagged<T>(o: OrchestrationContext, tags: Record<string, string>, body: () => Steps<T>): Steps<T> {
  const driver = Driver.of(o);
  if (!driver) return yield* body();
  const outer = driver.tags;
  driver.tags = { ...outer, ...tags };
  try {
    const result = yield* body();
    driver.refuseMistakes();
    return result;
  } finally {
    driver.tags = outer;
  }
}

/** Lets resultOf find the run of a task. */
export function startedIn<T>(o: OrchestrationContext, task: Task<T>): Task<T> {
  contexts.set(task, o);
  return task;
}

/** Returns the steps of body. They do nothing without yield*, which no type can enforce, so the driver watches them. */
export function watched<T>(o: OrchestrationContext | undefined, name: string, body: () => Steps<T>): Steps<T> {
  const driver = o && Driver.of(o);
  const steps = (async function* () {
    driver?.dropped.delete(body);
    return yield* body();
  })();
  const drop = () => void driver?.dropped.set(body, name);
  if (driver?.hasEdition) drop(); // other runs may keep a call for later
  const needsAsync = () => {
    throw new TypeError(`${name} cannot run in a "function*": write "async function*"`);
  };
  // await reads "then". That alone is no mistake: an async function may return steps, for its caller to run.
  return Object.defineProperties(steps, { then: { get: drop }, [Symbol.iterator]: { value: needsAsync } });
}
