import { type Task, TaskFailedError } from "@microsoft/durabletask-js";
import type { RetryTaskBase } from "@microsoft/durabletask-js/dist/task/retry-task-base.js";
import { asError } from "./errors.ts";

/** Fails an attempt that may have had its effect, for example because a service did not answer. */
export class RepriseOutcomeUnknown extends Error {
  override readonly name = "RepriseOutcomeUnknown";
}

// The SDK passes on only the type, the message and the stack of a failure. So the server puts its mark into the stack.
const isMarked = (stack: string | undefined, outcome = "unknown") => stack?.split("\n", 1)[0] === `reprise.outcome=${outcome}`;

/** Carries the mark through the SDK's retries, which are separate calls for the server. The error gets the marked stack. */
export function keepUnknown(task: Task<unknown>): void {
  if (!("recordFailure" in task)) return;
  const retried = task as RetryTaskBase<unknown>;
  const record = retried.recordFailure.bind(retried);
  retried.recordFailure = (message, details) => {
    const earlier = retried.lastFailure?.getStacktrace();
    if (isMarked(earlier?.getValue())) details?.setStacktrace(earlier);
    record(message, details);
  };
}

/** Reports whether the step that has failed with this error may have had its effect, in any of its attempts. */
export function isOutcomeUnknown(error: unknown): boolean {
  if (error instanceof TaskFailedError) return isMarked(error.details.stackTrace);
  if (error instanceof AggregateError && error.errors.some(isOutcomeUnknown)) return true;
  return error instanceof RepriseOutcomeUnknown || (error instanceof Error && isOutcomeUnknown(error.cause));
}

/** Reports whether a failed step needs its undo. A canceled child may have done a part of its work. */
export function needsUndo(error: unknown): boolean {
  return isOutcomeUnknown(error) || (error instanceof TaskFailedError && isMarked(error.details.stackTrace, "canceled"));
}

/** An orchestrator with a descriptor gets this if its run is canceled. If it escapes, the run ends as Canceled. */
export class RunCanceled extends Error {
  override readonly name = "RepriseCanceled";
  readonly reason: string;
  /** True if the time limit of the run is over. */
  readonly timeout: boolean;

  constructor(reason = "", timeout = false, options?: ErrorOptions) {
    super(reason ? `the run was canceled: ${reason}` : "the run was canceled", options);
    this.reason = reason;
    this.timeout = timeout;
  }
}

/** A saga could not undo these steps, so a person must check them. The cause is the error that has failed the saga. */
export class CompensationError extends AggregateError {
  override readonly name = "CompensationError";
  /** The names of the steps, in the order of errors. */
  readonly steps: string[];

  constructor(failures: { step: string; error: unknown }[], cause: unknown) {
    const lines = failures.map(({ step, error }) => `undo ${step}: ${asError(error).message}`);
    super(failures.map(({ error }) => error), [asError(cause).message, ...lines].join("\n"), { cause });
    this.steps = failures.map(({ step }) => step);
  }
}

/** A client has asked for the result of a run that has ended without one. */
export class RunFailed extends Error {
  override readonly name = "RunFailed";
  readonly status: "Failed" | "Canceled" | "Terminated";
  /** The name of the error that has ended the run, if any. */
  readonly errorType: string | undefined;

  constructor(message: string, status: RunFailed["status"], errorType?: string) {
    super(message);
    this.status = status;
    this.errorType = errorType;
  }
}
