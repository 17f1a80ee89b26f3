import type { Header } from "./frames.ts";
import type { Orchestration } from "./orchestration.ts";
import { Codec, type Received, type Schema, type Sent } from "./schema.ts";

/** A small piece of durable state with an address. Its operations run one at a time. */
export class Entity<S extends Schema = Schema> {
  readonly name: string;
  readonly state: Codec<S>;
  readonly #initial: string | undefined;

  /** An entity that does not exist yet has the state `initial`. */
  constructor(name: string, { state, initial }: { state: S; initial: Sent<S> }) {
    this.name = name;
    this.state = new Codec(state, "input", `the state of ${name}`);
    this.#initial = this.state.encode(initial);
  }

  key(key: string): EntityRef<S> {
    return { entity: this, key };
  }

  /** @internal Returns a new copy. */
  initial(): Received<S> {
    return this.state.decode(this.#initial === undefined ? undefined : JSON.parse(this.#initial));
  }
}

/** The address of an entity. */
export interface EntityRef<S extends Schema = Schema> {
  readonly entity: Entity<S>;
  readonly key: string;
}

/** The first argument of an operation. If the operation throws, nothing changes and nothing is sent. */
export class EntityContext<State = unknown> {
  /** Change it, or assign a new one. */
  state: State;
  readonly key: string;
  readonly exists: boolean;
  /** @internal */
  readonly outbox: [Header, string | undefined][] = [];
  /** @internal */
  deleted = false;
  readonly #now: number;
  readonly #idPrefix: string;
  #ids = 0;

  /** @internal */
  constructor(state: State, facts: { key: string; exists: boolean; now: number; newId: string }) {
    this.state = state;
    this.key = facts.key;
    this.exists = facts.exists;
    this.#now = facts.now;
    this.#idPrefix = facts.newId;
  }

  now(): Date {
    return new Date(this.#now);
  }

  newId(): string {
    return this.#ids++ === 0 ? this.#idPrefix : `${this.#idPrefix}-${this.#ids}`;
  }

  /** Deletes the entity when the operation returns. */
  delete(): void {
    this.deleted = true;
  }
}

/** Code that can send messages. */
export type Sender = Orchestration | EntityContext;

/** An orchestrator awaits what it sends. An operation does not. */
export type Sending<From extends Sender, T = void> = From extends EntityContext ? undefined : Promise<T>;
