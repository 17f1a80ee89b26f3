// Sees a mistake in an orchestrator when it is thrown. Otherwise a catch or a finally would undo steps for it first.
// JavaScript shows a caught exception only to a debugger, so this is one, in the same thread. It never holds the program up.
import { type Debugger, type Runtime, Session, url } from "node:inspector";
import type { Failure } from "./frames.ts";
import { ambient } from "./promises.ts";
import { ownLineIn } from "./site.ts";

/** No code throws these to say that its input is bad, as JSON.parse throws a SyntaxError. */
const mistakes = new Set<string | undefined>(["TypeError", "ReferenceError"]);

let session: Session | undefined;
let watching = false;

/** It is on only while steps are open, because each exception of the process costs time meanwhile. */
export function watchMistakes(on: boolean): void {
  if (on === watching || (on && url() !== undefined)) return; // the user's own debugger would stop at each exception
  watching = on;
  (session ??= connect()).post("Debugger.setPauseOnExceptions", { state: on ? "all" : "none" }, check);
}

function connect(): Session {
  const session = new Session();
  session.connect();
  session.on("Debugger.paused", ({ params }) => {
    session.post("Runtime.releaseObjectGroup", { objectGroup: "backtrace" }, check); // or V8 keeps the variables of each pause
    const bug = mistakeOf(params);
    if (bug) ambient.getStore()?.execution.mistook(bug);
  });
  session.post("Debugger.enable", { maxScriptsCacheSize: 0 }, check);
  return session;
}

function mistakeOf({ data }: Debugger.PausedEventDataType): Failure | undefined {
  const { className, description = "" } = (data ?? {}) as Partial<Runtime.RemoteObject>;
  const at = mistakes.has(className) ? ownLineIn(description) : undefined;
  const stack = description.toWellFormed();
  return at ? { message: stack.replace(/\n\s+at .*/s, ""), stack, at, bug: true } : undefined;
}

function check(error: Error | null): void {
  if (error) throw error;
}
