// In a bundle, the code of the user, of libraries and of the package share one file.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempDisposable, readdir, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";

const root = join(import.meta.dirname, "..");

const library = `
  exports.log = () => void setTimeout(() => {}, 1);
  exports.enqueue = (job) => new Promise((resolve) => void (async () => resolve(await job()))());`;

const program = `
  const { Orchestrator } = require("./index.js"), { TestNode } = require("./testing.js"), library = require("library");
  const node = new TestNode(), Good = new Orchestrator("good"), Bad = new Orchestrator("bad");
  node.bind(Good, async (o) => { library.log(); await library.enqueue(() => o.sleep(1)); });
  node.bind(Bad, async (o) => { setTimeout(() => {}, 1); await o.sleep(1); });
  node.run(Good).then(() => console.log("good")).then(() => node.run(Bad)).catch((error) => console.log(error.message));`;

/** Joins the modules into an ES module as esbuild does, and runs that. */
async function runBundle(withComments: boolean): Promise<string> {
  const modules = [["library", "node_modules/library/index.js", library], ["main", "src/main.js", program]];
  for (const name of (await readdir(join(root, "dist"))).filter((name) => name.endsWith(".js"))) {
    modules.push([`./${name}`, `node_modules/@reprise-run/sdk/dist/${name}`, await readFile(join(root, "dist", name), "utf8")]);
  }
  await using folder = await mkdtempDisposable(join(tmpdir(), "reprise-"));
  await writeFile(join(folder.path, "bundle.mjs"), `
    const sources = {}, loaded = { "../package.json": ${await readFile(join(root, "package.json"), "utf8")} };
    const require = (name) => (loaded[name] ??= process.getBuiltinModule(name)) ?? (sources[name](loaded[name] = {}), loaded[name]);
    ${modules.map(([name = "", path = "", code = ""]) => `\n${withComments ? `// ${path}` : ""}\nsources["${name}"] = (exports) => {${code}\n};`).join("")}
    require("main");`);
  return (await promisify(execFile)(process.execPath, [join(folder.path, "bundle.mjs")])).stdout;
}

test("in a bundle, only the user's own timer parks a run", async () => {
  assert.match(await runBundle(true), /^good\n.*parked.*bundle\.mjs:\d+: .*real timer/);
});

test("a bundle that hides where its code comes from is refused", async () => {
  assert.match(await runBundle(false), /does not say which code is yours/);
});
