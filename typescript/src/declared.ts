// Tells other releases the fields of this program's events and updates, so that none of them drops one.
import type { MaybeSchema, Schema } from "./schema.ts";

/** Code may make up a name for each run. */
const maxDeclared = 1024;

/** They belong to the process, because no worker hears of a message before a run waits for it. */
const declared: { kind: string; name: string; schema: Schema }[] = [];

export function declareMessage(kind: "event" | "update", name: string, schema: MaybeSchema): void {
  if (schema && declared.length < maxDeclared) declared.push({ kind, name, schema });
}

export function describeMessages(): object[] {
  return declared.map(({ kind, name, schema }) => ({ kind, name, schema: jsonSchemaOf(schema) ?? probe(schema) }));
}

/** Uses [Standard JSON Schema](https://standardschema.dev/json-schema), if the library has that. */
function jsonSchemaOf(schema: Schema): unknown {
  const { jsonSchema } = schema["~standard"] as { jsonSchema?: { input(options: object): unknown } };
  try {
    return jsonSchema && JSON.parse(JSON.stringify(jsonSchema.input({ target: "draft-2020-12", libraryOptions: { unrepresentable: "any" } })));
  } catch {
    return undefined; // it cannot describe this schema
  }
}

/** Returns a JSON Schema with the fields that a validation looks for in an empty object. */
function probe(schema: Schema): object {
  const properties = new Map<string, object>();
  const note = (_: object, key: string | symbol): undefined => {
    if (typeof key === "string" && key !== "then") properties.set(key, {});
  };
  try {
    const verdict = schema["~standard"].validate(new Proxy({}, { get: note, has: (object, key) => (note(object, key), false) }));
    if (verdict instanceof Promise) verdict.catch(() => undefined);
  } catch {
    // The first message shows that fault.
  }
  return { properties: Object.fromEntries(properties) };
}
