import { hash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { Session } from "node:inspector";
import { ownerOf, pathOf } from "./site.ts";

/** Names the build by a hash of the user's loaded files, and of those with a bound function. */
export function hashProgram(bound: Iterable<{ at: string }>): string {
  const files = new Set(Array.from(bound, ({ at }) => at.replace(/:\d+$/, "")));
  const session = new Session(); // only the inspector lists the ES modules that are loaded
  session.connect();
  session.on("Debugger.scriptParsed", ({ params: { url } }) => {
    if (url.startsWith("file:") && ownerOf(pathOf(url)) === "user") files.add(pathOf(url));
  });
  session.post("Debugger.enable");
  session.disconnect();
  const hashes = Array.from(files).filter((file) => existsSync(file)).map((file) => hash("sha256", readFileSync(file)));
  return hashes.length > 0 ? hash("sha256", hashes.sort().join()) : "";
}
