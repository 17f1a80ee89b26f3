// What this package knows about the tasks of the SDK beyond their documented methods.
import { type OrchestrationContext, Task, TimerTask } from "@microsoft/durabletask-js";
import type { CompositeTask } from "@microsoft/durabletask-js/dist/task/composite-task.js";

/** Waits for a condition. The SDK asks again whenever any task has ended. */
export class Until extends Task<unknown> {
  readonly #holds: () => boolean;

  constructor(holds: () => boolean) {
    super();
    this.#holds = holds;
  }

  override get isComplete(): boolean {
    return this.#holds();
  }
}

export const isGroup = (task: Task<unknown>): task is CompositeTask<unknown> => "_tasks" in task;
export const isWhenAll = (task: Task<unknown>): boolean => "pendingTasks" in task;
const waitsOf = (o: OrchestrationContext) => (o as unknown as { _pendingEvents: Record<string, Task<unknown>[]> })._pendingEvents;

/** Reports whether a task has ended, or should have. The SDK tells only the newest whenAll or whenAny of a task's end. */
export function isDue(task: Task<unknown>): boolean {
  if (task.isComplete || !isGroup(task)) return task.isComplete;
  // The last part tends to end last, which keeps this cheap for a large group.
  return isWhenAll(task) ? !task._tasks.findLast((part) => !isDue(part)) : task._tasks.some(isDue);
}

/** Tells a whenAll or whenAny of the ends that it has missed. */
export function catchUp(task: Task<unknown>): void {
  if (task.isComplete || !isGroup(task)) return;
  task._tasks.forEach(catchUp);
  task._completedTasks = 0;
  for (const part of task._tasks) if (part.isComplete) task.onChildCompleted(part);
}

/** Returns the single tasks whose outcomes the code gets from an ended task. */
export function outcomesOf(task: Task<unknown>): Task<unknown>[] {
  if (!isGroup(task)) return [task];
  return isWhenAll(task) ? task._tasks.flatMap(outcomesOf) : [];
}

/** Returns the single tasks that have ended a task. */
export function winnersOf(task: Task<unknown>): Task<unknown>[] {
  if (!isGroup(task)) return [task];
  return isWhenAll(task) ? task._tasks.flatMap(winnersOf) : winnersOf(task.result as Task<unknown>);
}

/** Returns the ID of the newest action. */
export function lastAction(o: OrchestrationContext): number {
  return (o as unknown as { _sequenceNumber: number })._sequenceNumber;
}

/** Calls back when the code cancels the newest timer. That may have fired already, so the SDK must still expect it. */
export function onCancel(o: OrchestrationContext, timer: TimerTask, canceled: () => unknown): void {
  const [action, cancel] = [lastAction(o), timer.cancel.bind(timer)];
  timer.cancel = () => {
    if (timer.isComplete) return;
    cancel();
    (o as unknown as { _pendingTasks: Record<number, Task<unknown>> })._pendingTasks[action] = new TimerTask();
    canceled();
  };
}

/** Reports whether a task waits for nothing but timers and events. */
export function isIdle(o: OrchestrationContext, task: Task<unknown>): boolean {
  if (task.isComplete || task instanceof TimerTask) return true;
  if (isGroup(task)) return task._tasks.every((part) => isIdle(o, part));
  return Object.values(waitsOf(o)).some((waits) => waits.includes(task));
}

/** Calls back when a wait gets its event, and before a whenAll or whenAny learns of that. */
export function onEvent(wait: Task<unknown>, got: () => void): void {
  if (wait.isComplete) got();
  const open = wait as unknown as { complete(data: unknown): void };
  const complete = open.complete.bind(open);
  open.complete = (data) => {
    got();
    complete(data);
  };
}

/** Ends the wait for an event, so that it takes none. */
export function abandon(o: OrchestrationContext, event: string, wait: Task<unknown>): void {
  const name = event.toLowerCase();
  const others = waitsOf(o)[name]?.filter((other) => other !== wait) ?? [];
  if (others.length > 0) waitsOf(o)[name] = others;
  else Reflect.deleteProperty(waitsOf(o), name); // the SDK drops an event that finds an empty list
}

/** Returns the single tasks that a task consists of. */
export function partsOf(task: Task<unknown>): Task<unknown>[] {
  return isGroup(task) ? task._tasks.flatMap(partsOf) : [task];
}
