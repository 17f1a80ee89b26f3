import type { Task } from "@microsoft/durabletask-js";
import type { HistoryEvent } from "@microsoft/durabletask-js/dist/proto/orchestrator_service_pb.js";
import { isGroup, isWhenAll } from "./tasks.ts";

/** What ends a task: the outcome of an action, or one of the events of a name. */
export type Source = { action: number } | { event: string; nth: number };

const keyOf = (source: Source) => ("action" in source ? `action ${source.action}` : `event ${source.nth} ${source.event}`);

/** Lets the task win a whenAny that ended first in the history. Among those that have ended, the SDK takes the first in the list. */
export class Order {
  readonly #history: () => HistoryEvent[];
  readonly #keys = new Map<Task<unknown>, string>();
  /** Undefined until two tasks must be compared. */
  #positions: Map<string, number> | undefined;

  constructor(history: () => HistoryEvent[]) {
    this.#history = history;
  }

  add(task: Task<unknown>, source: Source): void {
    this.#keys.set(task, keyOf(source));
  }

  /** Corrects the results of the groups in a task that has ended. */
  settle(task: Task<unknown>): void {
    if (!isGroup(task)) return;
    const ended = task._tasks.filter((part) => part.isComplete);
    for (const part of ended) this.settle(part);
    if (!isWhenAll(task)) task._result = ended.reduce((first, part) => (this.#position(part) < this.#position(first) ? part : first));
    else if (!task.isFailed) task._result = ended.map((part): unknown => part._result);
  }

  /** It is NaN if the source is unknown, so that the order of the list decides. */
  #position(task: Task<unknown>): number {
    if (!isGroup(task)) return (this.#positions ??= positionsIn(this.#history())).get(this.#keys.get(task) ?? "") ?? NaN;
    if (!isWhenAll(task)) return this.#position(task._result as Task<unknown>);
    return task._tasks.reduce((last, part) => Math.max(last, this.#position(part)), -1);
  }
}

function positionsIn(history: HistoryEvent[]): Map<string, number> {
  const positions = new Map<string, number>();
  const [raised, operations] = [new Map<string, number>(), new Map<string, number>()];
  for (const [position, e] of history.entries()) {
    const [event, called] = [e.getEventraised()?.getName().toLowerCase(), e.getEntityoperationcalled()];
    if (called) operations.set(called.getRequestid(), e.getEventid());
    const request = e.getEntityoperationcompleted()?.getRequestid() ?? e.getEntityoperationfailed()?.getRequestid();
    const action = request === undefined ? actionEndedBy(e) : operations.get(request);
    if (action !== undefined) positions.set(keyOf({ action }), position);
    if (event === undefined) continue;
    const nth = raised.get(event) ?? 0;
    raised.set(event, nth + 1);
    positions.set(keyOf({ event, nth }), position);
  }
  return positions;
}

function actionEndedBy(e: HistoryEvent): number | undefined {
  return (
    e.getTaskcompleted()?.getTaskscheduledid() ??
    e.getTaskfailed()?.getTaskscheduledid() ??
    e.getSuborchestrationinstancecompleted()?.getTaskscheduledid() ??
    e.getSuborchestrationinstancefailed()?.getTaskscheduledid() ??
    e.getTimerfired()?.getTimerid()
  );
}
