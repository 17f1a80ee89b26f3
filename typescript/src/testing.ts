import { type ChildProcess, execFile, spawn } from "node:child_process";
import { createRequire } from "node:module";
import { join } from "node:path";
import { promisify } from "node:util";
import { Client } from "./client.ts";
import { withDefaults } from "./options.ts";
import { Worker } from "./worker.ts";

export interface DevOptions {
  /** The program reprise. The default is $REPRISE_BINARY, else that of the package @reprise-run/cli, else the PATH's. */
  binary?: string;
  /** Further flags of "reprise dev". */
  flags?: string[];
}

const startTimeoutMs = 60_000;
const keptLogChars = 16 << 10;

/** A node of "reprise dev" for a test: in memory, on free ports of loopback. */
export class DevNode implements AsyncDisposable {
  /** The options for further clients and workers. */
  readonly connection: { hostAddress: string; httpUrls: string[] };
  readonly client: Client;
  readonly #binary: string;
  readonly #end: () => Promise<void>;
  readonly #workers: Worker[] = [];

  private constructor(binary: string, connection: DevNode["connection"], end: () => Promise<void>) {
    this.#binary = binary;
    this.#end = end;
    this.connection = connection;
    this.client = new Client(connection);
  }

  /** Resolves when the node is ready. */
  static async start({ binary = findBinary(), flags = [] }: DevOptions = {}): Promise<DevNode> {
    const args = ["dev", "--api-addr", "127.0.0.1:0", "--http", "127.0.0.1:0", ...flags];
    const child = spawn(binary, args, { env: environment(), stdio: ["ignore", "pipe", "pipe"] });
    const closed = new Promise((resolve) => child.once("close", resolve));
    const kill = () => void child.kill("SIGKILL");
    process.once("exit", kill);
    const end = async () => {
      process.off("exit", kill);
      kill();
      await closed;
    };
    try {
      return new DevNode(binary, await addressesOf(child), end);
    } catch (error) {
      await end();
      throw error;
    }
  }

  /** Starts a worker with the code that register gives it. It stops with the node. */
  async startWorker(register: (worker: Worker) => unknown, options?: ConstructorParameters<typeof Worker>[0]): Promise<void> {
    const filled = withDefaults<NonNullable<typeof options>>({ ...this.connection, shutdownTimeoutMs: 1000 }, options);
    const worker = new Worker({ ...options, ...filled }); // undefined filters are off
    await register(worker);
    await worker.start();
    this.#workers.push(worker);
  }

  /** Runs a command against the node and returns its output: `node.command("queue", "set", "runs", "--per-key", "3")`. */
  async command(...args: string[]): Promise<string> {
    const env = { ...environment(), REPRISE_ADDRESS: this.connection.hostAddress };
    return (await promisify(execFile)(this.#binary, args, { env })).stdout;
  }

  async stop(): Promise<void> {
    try {
      await Promise.all([this.client, ...this.#workers.splice(0)].map((each) => each.stop()));
    } finally {
      await this.#end();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

function findBinary(): string {
  if (process.env.REPRISE_BINARY) return process.env.REPRISE_BINARY;
  const installed = typeof __filename === "string" ? [__filename] : []; // only the built package is CommonJS
  for (const from of [...installed, join(process.cwd(), "package.json")]) {
    try {
      return (createRequire(from)("@reprise-run/cli") as { binaryPath(): string }).binaryPath();
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "MODULE_NOT_FOUND") throw error;
    }
  }
  return "reprise";
}

/** The developer's own settings, such as a task hub or a data directory, must not reach a test. */
function environment(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("REPRISE_")));
}

/** Resolves with the addresses that a node prints when it is ready. */
function addressesOf(child: ChildProcess): Promise<DevNode["connection"]> {
  return new Promise((resolve, reject) => {
    let printed = "";
    let log = "";
    const fail = (why: string) => reject(new Error(`start "${child.spawnfile} dev": ${why}\n${log}`.trim()));
    setTimeout(fail, startTimeoutMs, `it is not ready after ${startTimeoutMs / 1000} seconds`).unref();
    child.on("error", (error) => fail(`${error.message}; install @reprise-run/cli, or set REPRISE_BINARY`));
    child.on("close", (code, signal) => fail(`it has ended with ${signal ?? `exit code ${String(code)}`}`));
    child.stderr?.setEncoding("utf8").on("data", (text: string) => (log = (log + text).slice(-keptLogChars)));
    child.stdout?.setEncoding("utf8").on("data", (text: string) => {
      printed = (printed + text).slice(-keptLogChars);
      const [, hostAddress, url] = /^Address: (\S+).*\nConsole: (http:\/\/[^/\s]+)\//m.exec(printed) ?? [];
      if (hostAddress && url) resolve({ hostAddress, httpUrls: [url] });
    });
  });
}
