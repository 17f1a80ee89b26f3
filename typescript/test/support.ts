import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { basename } from "node:path";
import { Client } from "@reprise-run/sdk";

export const binary = process.env.REPRISE_BINARY ?? "reprise";

async function freeAddress(): Promise<string> {
  await using server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Starts "reprise dev" in memory. */
export async function startNode(): Promise<{ address: string; client: Client } & AsyncDisposable> {
  const address = await freeAddress();
  const node = spawn(binary, ["dev", "--api-addr", address, "--http", await freeAddress()], { stdio: "ignore" });
  const closed = once(node, "close");
  await once(node, "spawn");
  const client = new Client({ addresses: [address] });
  return {
    address,
    client,
    async [Symbol.asyncDispose]() {
      await client.stop();
      node.kill("SIGKILL");
      await closed;
    },
  };
}

/** Asserts that a text names the line of a test that ends with the comment "here" and the marker. */
export function assertNamesLine(text: string, file: string, marker: string): void {
  const line = readFileSync(file, "utf8").split("\n").findIndex((each) => each.endsWith(`// here: ${marker}`)) + 1;
  assert.ok(line > 0, `no line has the marker ${marker}`);
  assert.match(text, new RegExp(`${RegExp.escape(basename(file))}:${line}\\b`));
}
