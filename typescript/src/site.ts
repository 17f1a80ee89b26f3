// Finds the user's file and line. Only a few frames are captured, and no stack text is made.
import { findSourceMap } from "node:module";
import { fileURLToPath } from "node:url";

/** Returns "file:line" of the code that has called the caller of this function. */
export function here(): string {
  const site = callSites(2, here)[1];
  return site ? lineOf(site) : "";
}

export function callSites(limit: number, below: (...args: never[]) => unknown): NodeJS.CallSite[] {
  // eslint-disable-next-line @typescript-eslint/unbound-method -- it is only put back
  const { prepareStackTrace, stackTraceLimit } = Error;
  const holder: { stack?: NodeJS.CallSite[] } = {};
  Error.prepareStackTrace = keepSites;
  Error.stackTraceLimit = limit;
  Error.captureStackTrace(holder, below);
  const sites = holder.stack;
  Error.prepareStackTrace = prepareStackTrace;
  Error.stackTraceLimit = stackTraceLimit;
  return Array.isArray(sites) ? sites : [];
}

function keepSites(_error: Error, sites: NodeJS.CallSite[]): NodeJS.CallSite[] {
  return sites;
}

/** The program's size bounds it. */
const lines = new Map<string, string>();

export function lineOf(site: NodeJS.CallSite): string {
  const file = site.getFileName();
  if (!file) return "";
  const key = `${file}:${site.getPosition()}`;
  let text = lines.get(key);
  if (text === undefined) {
    const line = site.getLineNumber() ?? 0;
    const origin = findSourceMap(file)?.findOrigin(line, site.getColumnNumber() ?? 1);
    text = origin && "fileName" in origin ? `${pathOf(origin.fileName)}:${origin.lineNumber}` : `${pathOf(file)}:${line}`;
    lines.set(key, text);
  }
  return text;
}

/** Reports whether a file is the user's, and not one of Node.js, of a library or of this package. */
export function isOwn(file: string): boolean {
  return !file.startsWith("node:") && !file.includes("node_modules") && !pathOf(file).startsWith(__dirname);
}

/** Returns the user's innermost line in the text of a stack. */
export function lineIn(stack = ""): string | undefined {
  const frames = stack.matchAll(/^\s+at (?:.*? \(|async )?([^()\n]+):(\d+):\d+\)?$/gm);
  const [, file, line] = frames.find(([, file = ""]) => isOwn(file)) ?? [];
  return file && line && `${pathOf(file)}:${line}`;
}

export function pathOf(file: string): string {
  return file.startsWith("file:///") ? fileURLToPath(file) : file;
}
