import type { OrchestrationContext, TaskHubGrpcWorker } from "@microsoft/durabletask-js";
import type { HistoryEvent, OrchestratorRequest } from "@microsoft/durabletask-js/dist/proto/orchestrator_service_pb.js";

/** What the SDK does not show an orchestrator about its work item. */
export interface Turn {
  /** The property reprise.repaired. */
  repaired: string | undefined;
  /** The past events, and then the new ones. */
  history: () => HistoryEvent[];
  warn(message: string): void;
}

/** The private members of the SDK's worker that get a work item. */
interface Internals {
  _executeOrchestratorInternal(request: OrchestratorRequest, ...rest: unknown[]): Promise<void>;
  _logger: { warn(message: string): void };
}

/** Returns a function that gives the turn that an orchestrator has on this worker. */
export function turnsOn(worker: TaskHubGrpcWorker): (o: OrchestrationContext) => Turn {
  const sdk = worker as unknown as Internals;
  const execute = sdk._executeOrchestratorInternal.bind(sdk);
  const requests = new Map<string, OrchestratorRequest>(); // of two turns of an instance, only the newer one counts
  sdk._executeOrchestratorInternal = (request, ...rest) => {
    const id = request.getInstanceid();
    requests.set(id, request);
    return execute(request, ...rest).finally(() => requests.get(id) === request && requests.delete(id));
  };
  return (o) => {
    const request = requests.get(o.instanceId);
    return {
      repaired: request?.getPropertiesMap().get("reprise.repaired")?.getStringValue(),
      history: () => (request ? [...request.getPasteventsList(), ...request.getNeweventsList()] : []),
      warn: (message) => sdk._logger.warn(message),
    };
  };
}

/** Tells the server something in a wrapper around the custom status. Call it at most once in a turn. */
export function wrapStatus(o: OrchestrationContext, fields: () => object): void {
  const context = o as unknown as { getCustomStatus(): string | undefined };
  const status = context.getCustomStatus.bind(context);
  context.getCustomStatus = () => {
    const json = status();
    return `${JSON.stringify(fields()).slice(0, -1)}${json === undefined ? "" : `,"status":${json}`}}`;
  };
}

/** Ends the run with an error. If that were thrown, the SDK would log it, and then that the run has failed. */
export function endQuietly(o: OrchestrationContext, error: Error): void {
  const context = o as unknown as { setFailed(error: Error): void; _completionStatus: unknown };
  context.setFailed(error);
  context._completionStatus = undefined;
}
