// Values on their way to and from JSON. A value reaches code whole, or not at all.
import { isDeepStrictEqual, types } from "node:util";
import { same, varies } from "./stability.ts";

/** The part of [Standard Schema](https://standardschema.dev) that this package uses. */
export interface Schema<Input = unknown, Output = Input> {
  readonly "~standard": {
    readonly version: 1;
    readonly validate: (value: unknown) => Verdict<Output> | Promise<Verdict<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

type Verdict<T> = { readonly value: T; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** No schema means no value. */
export type MaybeSchema = Schema | undefined;

/** The type that a sender passes. */
export type Sent<S extends MaybeSchema> = S extends Schema ? NonNullable<S["~standard"]["types"]>["input"] : undefined;

/** The type that a receiver gets. */
export type Received<S extends MaybeSchema> = S extends Schema ? NonNullable<S["~standard"]["types"]>["output"] : undefined;

/** The type that a function returns. */
// eslint-disable-next-line @typescript-eslint/no-invalid-void-type -- a function without a result need not return undefined
export type Returned<S extends MaybeSchema> = S extends Schema ? Sent<S> : void;

/** A value, which may be left out if there is none, and options. */
export type Args<S extends MaybeSchema, Options = never> =
  undefined extends Sent<S> ? [value?: Sent<S>, options?: Options] : [value: Sent<S>, options?: Options];

/** A schema that takes any JSON value as a T. Nothing checks that it is one. */
export function unchecked<T>(): Schema<T> {
  return { "~standard": { version: 1, validate: (value) => ({ value: value as T }) } };
}

/** A value does not fit its schema, or JSON would change it. */
export class PayloadError extends TypeError {
  override name = "PayloadError";
}

/** An input is passed on or stored again, so it must lose no field. Only a result may be ignored as a whole. */
type Role = "input" | "message" | "result";

/** One value of a descriptor, such as the input of an activity. */
export class Codec<S extends MaybeSchema> {
  readonly schema: S;
  readonly #what: string;
  readonly #role: Role;

  constructor(schema: S | undefined, role: Role, what: string) {
    if (schema !== undefined && typeof (schema as Partial<Schema> | null)?.["~standard"]?.validate !== "function") {
      throw new TypeError(`${what} needs a Standard Schema, such as one of Zod, or unchecked()`);
    }
    this.schema = schema as S;
    this.#role = role;
    this.#what = what;
  }

  /** Returns what code may see of a parsed JSON value. */
  decode(raw: unknown): Received<S> {
    if (!this.schema) {
      if (this.#role === "result" || raw === undefined || raw === null || isEmptyObject(raw)) return undefined as Received<S>;
      throw this.#unfit("it has a value, but the descriptor has no schema for one");
    }
    const value = this.#read(this.schema, raw);
    const changes = new Set<string>();
    const rounded = compare(raw, value, "", changes);
    if (rounded !== undefined) throw this.#unfit(`value${rounded} is an integer beyond 2^53, which a number would round; send it as a text`);
    if (changes.size > 0) this.#checkChanges(this.schema, raw, value, Array.from(changes, (path) => `value${path}`));
    return value as Received<S>;
  }

  /** Is decode for a result of the program's own code. That sends no unknown field, so another release has had this one. */
  decodeOwn(raw: unknown): Received<S> {
    const value = this.decode(raw);
    for (const { object, key, path, missing } of this.#unknownFields(raw, value)) {
      if (missing === undefined || object[key] === null) continue;
      throw this.#unfit(`it has the unknown field ${path}, and lacks ${missing}; if that is its new name, keep the old one; ` +
        `if it may be dropped, add this to its object: ${JSON.stringify(key)}: z.unknown().optional()`);
    }
    return value;
  }

  /** Returns the keys and indexes that lead to each field that decode drops. */
  dropped(raw: unknown, kept: unknown = this.decode(raw)): (string | number)[][] {
    if (!this.schema && this.#role === "result") return typeof raw === "object" && raw !== null ? [[]] : [];
    const fields = Map.groupBy(this.#unknownFields(raw, kept), ({ object }): unknown => object);
    const below = (part: unknown, path: (string | number)[]): (string | number)[][] => {
      const items: [string | number, unknown][] = Array.isArray(part) ? Array.from(part.entries()) : isPlain(part) ? Object.entries(part) : [];
      return [...(fields.get(part) ?? []).map(({ key }) => [...path, key]), ...items.flatMap(([step, item]) => below(item, [...path, step]))];
    };
    return fields.size > 0 ? below(raw, []) : [];
  }

  /** Returns the JSON of a result without the fields that the schema does not know. One that does not fit stays whole. */
  trim(json: string | undefined): string | undefined {
    if (json === undefined) return json;
    try {
      const raw: unknown = JSON.parse(json);
      const unknown = this.#unknownFields(raw, this.decode(raw));
      for (const { object, key } of unknown) Reflect.deleteProperty(object, key);
      return unknown.length > 0 ? JSON.stringify(raw) : json;
    } catch {
      return json; // its caller reports the fault
    }
  }

  /**
   * Returns the fields that the schema has neither kept nor looked at. missing is one that it has looked for in the same object,
   * in vain. Standard Schema does not list the fields of a schema, so this watches a validation.
   */
  #unknownFields(raw: unknown, kept: unknown): (Field & { missing: string | undefined })[] {
    const dropped = droppedFields(raw, kept, "", []);
    if (!this.schema || dropped.length === 0) return [];
    const asked = new Map<object, Set<string>>();
    try {
      this.#validate(this.schema, watched(raw, asked));
    } catch {
      return []; // the schema takes no proxy, as one that calls structuredClone
    }
    return dropped.flatMap((field) => {
      const keys = asked.get(field.object) ?? new Set();
      return keys.has(field.key) ? [] : { ...field, missing: keys.values().find((key) => !(key in field.object) && key !== "then") };
    });
  }

  #read(schema: Schema, raw: unknown): unknown {
    let verdict = this.#validate(schema, raw);
    if (verdict.issues && (raw === undefined || raw === null)) { // other languages have only one of the two
      const other = this.#validate(schema, raw === null ? undefined : null);
      if (!other.issues) verdict = other;
    }
    if (verdict.issues && raw === undefined && this.#role === "message") {
      const empty = this.#validate(schema, {});
      if (!empty.issues) verdict = empty;
    }
    if (verdict.issues) throw this.#unfit(verdict.issues.slice(0, 3).map(describe).join("; "));
    const { value } = verdict;
    let unknown: Map<object, (Field & { missing: string | undefined })[]> | undefined;
    const unknownIn = (object: object) => (unknown ??= Map.groupBy(this.#unknownFields(raw, value), (field) => field.object)).get(object) ?? [];
    // Outside of an input, a dropped field counts only if no field of its object reaches the code, not even through a transform.
    const lost = droppedFields(raw, value, "", []).find(({ object, key, kept }) => object[key] !== null && (this.#role === "input"
      || kept === "nothing" || (kept === "others" && unknownIn(object).length === Object.keys(object).length)));
    if (!lost) return value;
    const missing = unknownIn(lost.object).find(({ key }) => key === lost.key)?.missing;
    const advice = missing === undefined ? "" : `, and the value lacks ${missing}; if that is its new name, keep the old one`;
    throw this.#unfit(`the schema lacks the field ${lost.path}${advice}`);
  }

  /** Throws if the defaults and transforms of the schema give another result in a replay, or at the next hop. */
  #checkChanges(schema: Schema, raw: unknown, value: unknown, changes: string[]): void {
    const reread = (input: unknown) => {
      try {
        return { value: this.#read(schema, input) };
      } catch {
        return undefined; // a refusal is no wrong value
      }
    };
    const refuse = (why: string) => new TypeError(`the schema of ${this.#what} sets ${changes.slice(0, 3).join(", ")}, and ${why}`);
    if (varies(schema, changes.join(), value, () => reread(raw))) {
      throw refuse("gives another result each time; let the sender make IDs and times, or use o.newId and o.now");
    }
    const next = faultOf(value, 0) ? undefined : reread(value); // such a value is sent on only if the schema restores it
    if (next && !same(next.value, value)) throw refuse("would change the value again when it is passed on; compute that in your code");
  }

  /** Returns the JSON of a value that its receiver will take; undefined for no value. */
  encode(value: unknown): string | undefined {
    const json = this.stringify(value);
    if (this.schema) this.decode(json === undefined ? undefined : JSON.parse(json));
    else if (json !== undefined) throw this.#unfit("it has a value, but the descriptor has no schema for one");
    return json;
  }

  /** Is encode for a value in a header. */
  embed(value: unknown): unknown {
    const json = this.encode(value);
    return json === undefined ? undefined : JSON.parse(json);
  }

  /** Returns the JSON of a value, whether or not it fits. */
  stringify(value: unknown): string | undefined {
    if (value === undefined) return undefined;
    let fault = faultOf(value, 0);
    if (fault && this.#role === "result") fault = faultOf((value = this.#strip(value)), 0);
    if (!fault || this.#restores(value)) return JSON.stringify(value);
    const advice = fault.endsWith(" instance of Date") ? "; give it the schema z.coerce.date(), or send a text" : "";
    throw new PayloadError(`${this.#what} cannot be stored as JSON: value${fault}${advice}`);
  }

  /** Returns a result without the parts that JSON would change and that the schema does not read, such as the headers of a response. */
  #strip(value: unknown): unknown {
    if (!this.schema) return value;
    try {
      const { view, seen } = observed(value);
      this.#validate(this.schema, view);
      const stripped = seen();
      const whole = this.#validate(this.schema, value);
      return whole.issues || isDeepStrictEqual(this.#validate(this.schema, stripped), whole) ? stripped : value;
    } catch {
      return value; // the caller reports its fault
    }
  }

  /** Reports whether the schema undoes what JSON does to the value, as one that makes a Date from a text. */
  #restores(value: unknown): boolean {
    try {
      const restored = this.decode(JSON.parse(JSON.stringify(value, wellFormed)));
      return isDeepStrictEqual(restored, value) || (!!this.schema && isDeepStrictEqual(restored, this.#read(this.schema, value)));
    } catch {
      return false; // the caller reports the fault of the value
    }
  }

  #validate(schema: Schema, raw: unknown): Verdict<unknown> {
    const verdict = schema["~standard"].validate(raw);
    if (!("then" in verdict)) return verdict;
    verdict.then(undefined, () => undefined); // the error below replaces its outcome
    throw new TypeError(`the schema of ${this.#what} validates asynchronously, or has thrown; use one that returns at once`);
  }

  #unfit(why: string): PayloadError {
    return new PayloadError(`${this.#what} does not fit: ${why}`);
  }
}

/** Returns the JSON of a value that has no descriptor. */
export function toJson(value: unknown, what: string): string | undefined {
  return new Codec(unchecked(), "result", what).stringify(value);
}

/** Throws if JSON would change an option, as it turns a duration of NaN into none. */
export function checkJson(value: object, what: string): void {
  const fault = faultOf(value, 0);
  if (fault) throw new PayloadError(`${what} cannot be sent as JSON: ${fault.slice(1)}`);
}

function describe({ message, path }: Issue): string {
  if (!path?.length) return message;
  return `${path.map((part) => String(typeof part === "object" ? part.key : part)).join(".")}: ${message}`;
}

function wellFormed(_key: string, value: unknown): unknown {
  return typeof value === "string" ? value.toWellFormed() : value;
}

/** It also knows the objects of another realm, as under Jest. */
function isPlain(value: unknown): value is Record<string, unknown> {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function isEmptyObject(value: unknown): boolean {
  return isPlain(value) && Object.keys(value).length === 0;
}

/**
 * Adds the paths at which validation has added or changed something. Returns the path of an integer that it has kept, and that
 * a number cannot hold: parseJson makes a bigint of that.
 */
function compare(raw: unknown, kept: unknown, path: string, changes: Set<string>): string | undefined {
  if (typeof raw === "bigint") return path;
  let rounded: string | undefined;
  if (Array.isArray(raw) && Array.isArray(kept) && raw.length === kept.length) {
    const items = `${path}[]`;
    for (let i = 0; i < raw.length; i++) rounded ??= compare(raw[i], kept[i], items, changes);
  } else if (isPlain(raw) && isPlain(kept)) {
    const keys = Object.keys(kept);
    for (const key of keys) rounded ??= compare(raw[key], kept[key], `${path}.${key}`, changes);
    if (keys.some((key) => !Object.hasOwn(raw, key))) rounded ??= compare(raw, raw, path, changes); // a transform may have renamed it
  } else if (raw !== kept) {
    changes.add(path);
    rounded = compare(raw, raw, path, changes);
  }
  return rounded;
}

const maxDepth = 1000;

/** Returns the path and the kind of the first part that JSON would change. */
function faultOf(value: unknown, depth: number): string | undefined {
  if (value === null || typeof value === "boolean") return undefined;
  if (typeof value === "string") return value.isWellFormed() ? undefined : " has half of a character";
  if (typeof value === "number") return Number.isFinite(value) ? undefined : ` is ${value}`;
  if (value === undefined) return " is undefined";
  if (typeof value !== "object") return ` is a ${typeof value}`;
  if (depth > maxDepth) return " contains itself, or is nested too deeply";
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      const fault = faultOf(value[i], depth + 1);
      if (fault) return depth < 8 ? `[${i}]${fault}` : fault;
    }
    return undefined;
  }
  if (!isPlain(value)) return ` is an instance of ${value.constructor.name}`;
  for (const key of Object.keys(value)) {
    const fault = value[key] === undefined ? undefined : faultOf(value[key], depth + 1);
    if (fault) return depth < 8 ? `.${key}${fault}` : fault;
  }
  return undefined;
}

interface Field {
  object: Record<string, unknown>;
  key: string;
  path: string;
  /** What validation has made of the object: it has some of its fields, only others such as defaults, or none at all. */
  kept: "some" | "others" | "nothing";
}

/** Adds the fields that validation has dropped to found, and returns that. */
function droppedFields(raw: unknown, kept: unknown, path: string, found: Field[]): Field[] {
  if (raw === kept) return found;
  if (Array.isArray(raw) && Array.isArray(kept) && raw.length === kept.length) {
    raw.forEach((item, i) => droppedFields(item, kept[i], `${path}${i}.`, found));
  } else if (isPlain(raw) && isPlain(kept)) {
    const keys = Object.keys(raw);
    const left = keys.some((key) => Object.hasOwn(kept, key)) ? "some" : isEmptyObject(kept) ? "nothing" : "others";
    for (const key of keys) {
      if (Object.hasOwn(kept, key)) droppedFields(raw[key], kept[key], `${path}${key}.`, found);
      else found.push({ object: raw, key, path: path + key, kept: left });
    }
  }
  return found;
}

/**
 * Returns a view of any value. After the view has been read, seen returns the value in plain objects, without the unread fields
 * that JSON would change. An object stays whole if none of its fields was asked for.
 */
function observed(value: unknown): { view: unknown; seen: () => unknown } {
  const opaque = types.isDate(value) || types.isMap(value) || types.isSet(value) || types.isPromise(value) || ArrayBuffer.isView(value);
  if (typeof value !== "object" || value === null || opaque || !faultOf(value, 0)) return { view: value, seen: () => value };
  if (Array.isArray(value)) {
    const items = Array.from(value, observed);
    return { view: items.map(({ view }) => view), seen: () => items.map(({ seen }) => seen()) };
  }
  const asked = new Map<string, ReturnType<typeof observed>>();
  const ask = (key: string | symbol): unknown => {
    const item: unknown = Reflect.get(value, key);
    if (typeof key === "symbol" || key === "then" || (key in Object.prototype && !Object.hasOwn(value, key))) return item;
    return asked.getOrInsertComputed(key, () => observed(item)).view;
  };
  return {
    view: new Proxy(Object.setPrototypeOf({ ...value }, Reflect.getPrototypeOf(value)) as object, {
      get: (_, key) => ask(key),
      has: (_, key) => (ask(key), key in value),
    }),
    seen: () => (asked.size === 0 ? value : Object.fromEntries<unknown>([
      ...Object.entries(value).filter(([key, item]) => asked.has(key) || !faultOf(item, 0)),
      ...asked.entries().filter(([key]) => key in value).map(([key, { seen }]) => [key, seen()] as const),
    ])),
  };
}

/** Returns a copy of a JSON value that notes in asked, for each object of the original, which keys somebody looks up. */
function watched(raw: unknown, asked: Map<object, Set<string>>): unknown {
  if (Array.isArray(raw)) return raw.map((item) => watched(item, asked));
  if (!isPlain(raw)) return raw;
  const keys = new Set<string>();
  asked.set(raw, keys);
  const noting = <T>(lookUp: (object: object, key: PropertyKey) => T) => (object: object, key: PropertyKey) => {
    if (typeof key === "string") keys.add(key);
    return lookUp(object, key);
  };
  return new Proxy(Object.fromEntries(Object.entries(raw).map(([key, item]) => [key, watched(item, asked)])), {
    get: noting<unknown>(Reflect.get), has: noting(Reflect.has), getOwnPropertyDescriptor: noting(Reflect.getOwnPropertyDescriptor),
  });
}
