// Sees a mistake in an orchestrator when it is thrown. Otherwise a catch or a finally would undo steps for it first.
// JavaScript shows a caught exception only to a debugger, so this is one, in the same thread. It never holds the program up.
import { type Debugger, type Runtime, Session, url } from "node:inspector";
import type { Failure } from "./frames.ts";
import { ambient } from "./promises.ts";
import { ownLineIn } from "./site.ts";

/** The language throws these for wrong code. For bad input, it has others, as the SyntaxError of JSON.parse. */
const mistakes = new Set<string | undefined>(["TypeError", "ReferenceError"]);
const advice = "catching this does not help; test the value first, or throw an error of defineError to fail on purpose";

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

function mistakeOf({ data, callFrames }: Debugger.PausedEventDataType): Failure | undefined {
  const { className, description = "" } = (data ?? {}) as Partial<Runtime.RemoteObject>;
  const at = mistakes.has(className) ? ownLineIn(description) : undefined;
  if (!at || (className === "TypeError" && isOnPurpose(description, callFrames[0]?.location))) return undefined;
  const stack = description.toWellFormed();
  return { message: `${stack.replace(/\n\s+at .*/s, "")} (${advice})`, stack, at, bug: true };
}

/** By the top frame of an error's stack, which a rethrow keeps. The program's size bounds it. */
const onPurpose = new Map<string | undefined, boolean>();

/** Reports whether a TypeError was first thrown by the statement `throw new TypeError(…)`. */
function isOnPurpose(stack: string, location: Debugger.Location | undefined): boolean {
  const origin = /^\s+at .*:\d+:\d+\)?$/m.exec(stack)?.[0];
  if (location && !onPurpose.has(origin)) {
    const { scriptId, lineNumber, columnNumber } = location;
    session?.post("Debugger.getScriptSource", { scriptId }, (error, result) => { // it answers at once
      const line = error ? "" : result.scriptSource.split(/\r\n|[\n\r\u2028\u2029]/)[lineNumber] ?? "";
      onPurpose.set(origin, /^throw (?:new )?TypeError\(/.test(line.slice(columnNumber)));
    });
  }
  return onPurpose.get(origin) ?? false;
}

function check(error: Error | null): void {
  if (error) throw error;
}
