// The SDK's own message classes, with a short way to fill them.
import classes from "@microsoft/durabletask-js/dist/proto/orchestrator_service_pb.js";

export { classes };

// message("RaiseEventRequest", {instanceId: "a"}) makes a message. The case of field names does not matter.
export function message(type, fields = {}) {
  const made = new classes[type]();
  const methods = Object.keys(classes[type].prototype);
  const method = (name) => methods.find((m) => m.toLowerCase() === name.toLowerCase());
  for (const [name, value] of Object.entries(fields)) {
    const setter = method(Array.isArray(value) ? `set${name}List` : `set${name}`);
    const map = method(`get${name}Map`);
    if (setter) made[setter](value);
    else if (map) Object.entries(value).forEach(([k, v]) => made[map]().set(k, v));
    else throw new Error(`${type} has no field ${name} that takes ${value}`);
  }
  return made;
}

export const text = (value) => message("StringValue", { value });
export const json = (value) => text(JSON.stringify(value));

const action = (field, type) => (id, fields) => message("OrchestratorAction", { id, [field]: message(type, fields) });
export const scheduleTask = action("scheduleTask", "ScheduleTaskAction");
export const createChild = action("createSubOrchestration", "CreateSubOrchestrationAction");
export const createTimer = action("createTimer", "CreateTimerAction");
export const complete = action("completeOrchestration", "CompleteOrchestrationAction");

// kinds returns the types of events that toObject() has made, in lower case.
export const kinds = (events) =>
  events.map((e) => Object.keys(e).find((key) => e[key] && key !== "eventid" && key !== "timestamp"));
