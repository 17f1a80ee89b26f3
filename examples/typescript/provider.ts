// Stands for the SDKs of a language model and of a shop. It knows nothing of Reprise.

export interface Message {
  role: "user" | "model" | "tool";
  text: string;
  /** Each is answered by one message of a tool, in order. */
  calls?: Call[];
}

export interface Call {
  tool: string;
  input: string;
}

/** One line of the model's answer. The last one has done. */
export interface Chunk {
  text?: string;
  calls?: Call[];
  done?: boolean;
}

function isChunk(value: unknown): value is Chunk {
  return value instanceof Object && ("text" in value || "done" in value);
}

/** The model has answered with the status 429. */
export class Busy extends Error {
  readonly seconds: number;

  constructor(seconds: number) {
    super("the model has too many calls");
    this.seconds = seconds;
  }
}

/** The shop will never do this. */
export class Refused extends Error {}

export class Provider {
  readonly #url: string;

  constructor(url: string) {
    this.#url = url;
  }

  /** Returns the model's next message, and calls onText for each piece of text as it arrives. */
  async complete(conversation: Message[], signal: AbortSignal, onText: (text: string) => Promise<void>): Promise<Message> {
    const response = await fetch(`${this.#url}/model`, { method: "POST", body: JSON.stringify(conversation), signal });
    if (response.status === 429) throw new Busy(Number(response.headers.get("retry-after")) || 1);
    if (!response.ok || !response.body) throw new Error(`call the model: status ${response.status}`);
    let text = "";
    let rest = "";
    for await (const piece of response.body.pipeThrough(new TextDecoderStream())) {
      const lines = (rest + piece).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        const chunk: unknown = JSON.parse(line);
        if (!isChunk(chunk)) throw new Error(`the model has sent ${line}`);
        if (chunk.done) return { role: "model", text, calls: chunk.calls };
        text += chunk.text ?? "";
        await onText(chunk.text ?? "");
      }
    }
    throw new Error("the model's answer broke off");
  }

  /** The shop acts once for each key. */
  async runTool(call: Call, key: string, signal: AbortSignal): Promise<string> {
    const response = await fetch(`${this.#url}/tool`, { method: "POST", body: JSON.stringify({ ...call, key }), signal });
    const text = await response.text();
    if (response.status === 404) throw new Refused(text);
    if (!response.ok) throw new Error(`call ${call.tool}: status ${response.status}`);
    return text;
  }
}
