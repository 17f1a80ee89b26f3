// Finds the user's file and line. Only a few frames are captured, and no stack text is made.
import { existsSync, readFileSync } from "node:fs";
import { findSourceMap } from "node:module";
import { fileURLToPath } from "node:url";

/** A place in the code. */
export interface Site {
  /** "file:line" */
  readonly at: string;
  readonly owner: "user" | "library" | "package" | "node";
  /** The directory of the library. */
  readonly library?: string | undefined;
}

/** Returns "file:line" of the code that has called the caller of this function. */
export function here(): string {
  return siteOf(callSites(2, here)[1]).at;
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

const builtIn: Site = { at: "", owner: "node" };

/** By file and position. The program's size bounds it. */
const sites = new Map<string, Map<number, Site>>();

export function siteOf(call: NodeJS.CallSite | undefined): Site {
  const file = call?.getFileName();
  if (!call || !file) return builtIn;
  let site = sites.get(file)?.get(call.getPosition());
  if (!site) {
    const { path, line } = originOf(call);
    const owner = ownerOf(path, line);
    const library = owner === "library" ? /^.*node_modules[/\\](?:@[^/\\]+[/\\])?[^/\\]+/.exec(sourceOf(path, line))?.[0] : undefined;
    site = { at: `${path}:${line}`, owner, library };
    sites.set(file, (sites.get(file) ?? new Map<number, Site>()).set(call.getPosition(), site));
  }
  return site;
}

function originOf(call: NodeJS.CallSite | undefined): { path: string; line: number } {
  const file = call?.getFileName() ?? "";
  const line = call?.getLineNumber() ?? 0;
  const origin = findSourceMap(file)?.findOrigin(line, call?.getColumnNumber() ?? 1);
  return origin && "fileName" in origin ? { path: pathOf(origin.fileName), line: origin.lineNumber } : { path: pathOf(file), line };
}

/** Without a line, a bundle as a whole is the user's. */
export function ownerOf(path: string, line = 0): Site["owner"] {
  if (path.startsWith("node:")) return "node";
  const source = sourceOf(path, line);
  if (source.replace(/[^/\\]*$/, "") === packageDirectory) return "package";
  return source.includes("node_modules") ? "library" : "user";
}

/** The comments with which a bundler has marked each module, by file. */
const marks = new Map<string, { line: number; source: string }[]>();

/** Returns the module from which a line of a bundle comes, or else the file itself. */
function sourceOf(path: string, line: number): string {
  if (line === 0 || path.includes("node_modules")) return path;
  let found = marks.get(path);
  if (!found) {
    found = (existsSync(path) ? readFileSync(path, "utf8") : "").split("\n").flatMap((text, i) => {
      const source = /^\s*\/\/(?:#region)? (\S+\.[cm]?[jt]sx?)\s*$/.exec(text)?.[1];
      return source ? [{ line: i + 1, source }] : [];
    });
    marks.set(path, found);
  }
  return found.findLast((mark) => mark.line <= line)?.source ?? path;
}

/** It is undefined in a bundle that does not say where its code comes from. */
const packageDirectory = (function find(): string | undefined {
  const { path, line } = originOf(callSites(1, callSites)[0]);
  return /^(.*[/\\])site\.[jt]s$/.exec(sourceOf(path, line))?.[1];
})();

/** The guards of a run treat the user's code and libraries differently. */
export function checkSitesAreKnown(): void {
  if (packageDirectory !== undefined) return;
  throw new Error("check orchestrators: this bundle does not say which code is yours\n" +
    "Bundle without minifying, or with a source map, and start Node.js with --enable-source-maps.");
}

/** Returns the user's innermost line in the text of a stack. */
export function lineIn(stack = ""): string | undefined {
  return sitesIn(stack).find(({ owner }) => owner === "user")?.at;
}

/** Returns the line that has made an error, if that is the user's. A built-in function has no lines. */
export function ownLineIn(stack: string): string | undefined {
  const [top] = sitesIn(stack);
  return top?.owner === "user" ? top.at : undefined;
}

function sitesIn(stack: string): IteratorObject<Site> {
  return stack.matchAll(/^\s+at (?:[^(\n]*? \(|async )?([^\n]+):(\d+):\d+\)?$/gm)
    .map(([, file = "", line = ""]) => ({ at: `${pathOf(file)}:${line}`, owner: ownerOf(pathOf(file), Number(line)) }));
}

export function pathOf(file: string): string {
  return file.startsWith("file:///") ? fileURLToPath(file) : file;
}
