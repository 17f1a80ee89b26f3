// A plain union of Zod takes the first member that fits, even if that drops a field which a later one has. While this package
// validates a value, a union tries first the members that name the most of its fields. Standard Schema has no way to ask for
// that, so this uses what Zod 4 offers to libraries.

interface Zod {
  readonly _zod: { readonly def: Def; readonly innerType?: Zod; run: (payload: { value: unknown }, context: unknown) => unknown };
}

interface Def extends Readonly<Partial<Record<"innerType" | "in" | "out" | "left" | "right" | "element" | "valueType" | "catchall", Zod>>> {
  readonly type: string;
  readonly discriminator?: string;
  readonly shape?: Record<string, Zod>;
  readonly items?: Zod[];
  readonly rest?: Zod | null;
  options?: Zod[];
}

/** A recursive schema may make new parts for ever. */
const maxParts = 10_000;

const prepared = new WeakSet<object>();

/** The answers of namedFields, by value and schema. It exists only during a validation. */
let counts: Map<object, Map<Zod, number>> | undefined;

/** Calls a function that validates a value with the schema. */
export function withBestMembers<T>(schema: object, validate: () => T): T {
  if ("_zod" in schema && !prepared.has(schema)) prepare(schema as Zod);
  const outer = counts;
  counts = new Map();
  try {
    return validate();
  } finally {
    counts = outer;
  }
}

function prepare(schema: Zod): void {
  const parts = new Set([schema]);
  try {
    for (const part of parts) {
      if (prepared.has(part) || parts.size > maxParts) continue;
      const { shape = {}, items = [], rest, element, valueType, catchall } = part._zod.def;
      for (const inner of [...wrapped(part), ...Object.values(shape), ...items, rest, element, valueType, catchall]) if (inner) parts.add(inner);
    }
  } catch {
    return; // a lazy part is declared later, and this is the initial state of an entity
  }
  for (const part of parts) {
    const { options, discriminator } = part._zod.def;
    if (options && discriminator === undefined && !prepared.has(part)) sortMembers(part, options);
    prepared.add(part);
  }
}

function sortMembers({ _zod: union }: Zod, members: Zod[]): void {
  const { def, run } = union;
  union.run = (payload, context) => {
    const { value } = payload, before = def.options;
    def.options = counts ? members.toSorted((a, b) => namedFields(b, value) - namedFields(a, value)) : members;
    try {
      return run(payload, context);
    } finally {
      def.options = before;
    }
  };
}

/** Returns the schemas to which this one passes its whole value. */
function wrapped({ _zod: { def, innerType } }: Zod): Zod[] {
  return [...def.options ?? [], def.innerType ?? innerType, def.in, def.out, def.left, def.right].filter((inner) => inner !== undefined);
}

/** Counts the fields of a value, at any depth, that a schema has by name. It looks up no others, because the value may be watched. */
function namedFields(schema: Zod | null | undefined, value: unknown): number {
  if (!schema || !counts || typeof value !== "object" || value === null) return 0;
  const known = counts.getOrInsertComputed(value, () => new Map());
  let count = known.get(schema);
  if (count !== undefined) return count;
  known.set(schema, 0); // either may contain itself
  const { type, shape = {}, items, rest, element, valueType, catchall } = schema._zod.def;
  const inner = wrapped(schema).map((part) => namedFields(part, value));
  count = type === "intersection" ? inner.reduce((a, b) => a + b) : Math.max(0, ...inner);
  for (const key of Object.getOwnPropertyNames(value)) {
    const named = Object.hasOwn(shape, key) ? shape[key] : undefined;
    const part = named ?? (Array.isArray(value) ? key !== "length" && (element ?? items?.[Number(key)] ?? rest) : valueType ?? catchall);
    if (part) count += (named ? 1 : 0) + namedFields(part, Reflect.get(value, key));
  }
  known.set(schema, count);
  return count;
}
