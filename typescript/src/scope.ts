import type { Task } from "@microsoft/durabletask-js";

/** An activity or a sub-orchestration that the code has started. */
export interface Call {
  readonly action: number;
  readonly input: unknown;
  readonly shielded: boolean;
}

/** What the driver notes while the function of a saga runs. */
export class Scope {
  readonly calls = new Map<Task<unknown>, Call>();
  /** The steps whose outcomes the code has not got. */
  readonly unseen = new Set<Task<unknown>>();
  /** Those of them that have won a whenAny by failing. That throws nothing, so the code may take them for successes. */
  readonly failedWinners = new Set<Task<unknown>>();

  see(task: Task<unknown>): void {
    this.unseen.delete(task);
    this.failedWinners.delete(task);
  }
}
