// A schema runs again at each replay, each attempt and each hop of a value. So what it adds or changes must not vary.
import { inspect, isDeepStrictEqual } from "node:util";

/** Moves each field of a date. */
const clockShiftMs = (((400 * 24 + 1) * 60 + 1) * 60 + 1) * 1000;
const maxRemembered = 100;

/** For each schema, the kinds of changes that have proved stable. The proof takes a millisecond. */
const proved = new WeakMap<object, Set<string>>();

/**
 * Reports whether a schema gives another result at another time. read validates the same value again, and returns
 * undefined if that fails. changes names the fields that the schema has added or changed.
 */
export function varies(schema: object, changes: string, value: unknown, read: () => { value: unknown } | undefined): boolean {
  const known = proved.get(schema) ?? new Set();
  if (known.has(changes)) return false;
  // The schema may hold the real Date.now, so that must move, too.
  if (known.size < maxRemembered) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1.1);
  if ([read(), later(read)].some((again) => again && !same(again.value, value))) return true;
  if (known.size < maxRemembered) proved.set(schema, known.add(changes));
  return false;
}

/** Functions are equal only to themselves, so their names must do. */
export function same(a: unknown, b: unknown): boolean {
  const text = (value: unknown) => inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null, sorted: true });
  return isDeepStrictEqual(a, b) || text(a) === text(b);
}

function later<T>(fn: () => T): T {
  const RealDate = Date;
  const now = () => RealDate.now() + clockShiftMs;
  globalThis.Date = new Proxy(RealDate, {
    construct: (target, args) => Reflect.construct(target, args.length > 0 ? args : [now()]) as object,
    get: (target, key): unknown => (key === "now" ? now : Reflect.get(target, key)),
  });
  try {
    return fn();
  } finally {
    globalThis.Date = RealDate;
  }
}
