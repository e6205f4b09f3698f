/**
 * Describes the endpoints as an OpenAPI document, from the schemas that check requests.
 *
 * Source: OpenAPI 3.1.
 */

import { VERSION } from "../../kit/version.ts";
import type { Endpoint } from "./endpoint.ts";
import {
  type Fields,
  flag,
  integer,
  type JsonSchema,
  object,
  oneOf,
  optional,
  text,
} from "../../kit/schema.ts";

/** Returns the schema of an error. It allows further fields, such as the report of `/v1/keys`. */
function problemSchemaOf(
  { sendsQuery, isSentOnce }: Endpoint["spec"],
): JsonSchema {
  const { additionalProperties: _, ...schema } = object({
    title: text("The name of the status"),
    status: integer("The status"),
    detail: text("What is wrong, and how to correct it"),
    ...(sendsQuery && {
      sent: flag("Whether the query was sent. If not, no handler has run"),
    }),
    ...(isSentOnce && {
      code: optional(oneOf(
        ["key_reused", "still_running", "response_dropped"],
        "Why a request with a known Idempotency-Key does not get the first response",
      )),
    }),
  }).json;
  return schema;
}

export function openApiOf(endpoints: readonly Endpoint[]): unknown {
  const paths: Record<string, Record<string, unknown>> = {};
  for (const endpoint of endpoints) {
    // OpenAPI has no syntax for a parameter that spans several segments of a path.
    const path = endpoint.path.replace("{+", "{");
    const operations = paths[path] ??= {};
    operations[endpoint.method.toLowerCase()] = operationOf(endpoint, path);
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "Serf agent",
      version: VERSION,
      license: { name: "MIT", identifier: "MIT" },
    },
    paths,
    components: {
      securitySchemes: {
        token: { type: "http", scheme: "bearer" },
        consul: { type: "apiKey", in: "header", name: "X-Consul-Token" },
      },
    },
  };
}

function operationOf(
  { method, spec, scope }: Endpoint,
  path: string,
): unknown {
  const { body, headers = {} } = spec;
  const scopeText = typeof scope === "function" ? spec.needs : scope;
  const parameters = [
    ...[...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => ({
      name,
      in: "path",
      required: true,
      schema: { type: "string" },
    })),
    ...Object.entries((spec.query ?? {}) as Fields).map(([name, field]) =>
      parameterOf(name, field.json, field.isOptional !== true)
    ),
    ...Object.entries(headers).map(([name, description]) => ({
      name,
      in: "header",
      required: false,
      description,
      schema: { type: "string" },
    })),
  ];
  return {
    operationId: operationIdOf(method, path),
    summary: spec.about,
    ...(scopeText !== undefined && {
      description: `Requires the scope \`${scopeText}\`.`,
      security: [{ token: [] }, { consul: [] }, {}],
    }),
    ...(parameters.length > 0 && { parameters }),
    ...(body && {
      requestBody: { required: true, content: jsonContent(body.json) },
    }),
    responses: {
      ...successOf(spec),
      default: {
        description: "A problem document (RFC 9457)",
        content: {
          "application/problem+json": { schema: problemSchemaOf(spec) },
        },
      },
    },
  };
}

/** Names an operation for generated clients, such as `postMembersNameForceLeave`. */
function operationIdOf(method: string, path: string): string {
  const words = path.slice(1).replace(/^v1\//, "").split("/")
    .flatMap((part) => part === "" ? "index" : part.split(/\W+/))
    .filter((word) => word !== "")
    .map((word) => word.slice(0, 1).toUpperCase() + word.slice(1));
  return method.toLowerCase() + words.join("");
}

function parameterOf(
  name: string,
  schema: JsonSchema,
  isRequired: boolean,
): unknown {
  const { description, ...valueSchema } = schema;
  const about = { name, in: "query", required: isRequired, description };
  if (schema.type !== "object") return { ...about, schema: valueSchema };
  // Clients send each property as a parameter of its own.
  const propertyNames = { pattern: `^${name}\\.` };
  return {
    ...about,
    style: "form",
    explode: true,
    schema: { ...valueSchema, propertyNames },
  };
}

function successOf(
  { answer, types, alsoStatus }: Endpoint["spec"],
): object {
  const json = answer && jsonContent(answer.json);
  if (json === undefined && types === undefined) {
    return { 204: { description: "Done" } };
  }
  const others = (types ?? []).map((type) => [type, {}]);
  const success = {
    description: "The answer",
    content: { ...json, ...Object.fromEntries(others) },
  };
  return {
    200: success,
    ...(alsoStatus !== undefined && { [alsoStatus]: success }),
  };
}

function jsonContent(schema: JsonSchema): Record<string, unknown> {
  return { "application/json": { schema } };
}
