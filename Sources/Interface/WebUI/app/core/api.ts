// Requests to the agent that served this page.
import { proxyKey, region, settings, token } from "./session";
import { JobName } from "./types";

export type Query = Record<string, string | number | boolean | undefined>;

export class APIError extends Error {
  /** The status is 0 when no answer came. */
  constructor(readonly status: number, message: string) {
    super(message);
  }
}

/** A template tag that percent-encodes its values. */
export function encoded(parts: TemplateStringsArray, ...values: (string | number)[]): string {
  return parts.reduce((text, part, at) => text + encodeURIComponent(values[at - 1]) + part);
}

export function withQuery(path: string, query: Query): string {
  const items = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined && value !== "") items.set(name, String(value));
  }
  const text = items.toString();
  return text === "" ? path : path + (path.includes("?") ? "&" : "?") + text;
}

/** A route of one job, such as `/versions`. */
export function jobRoute(job: JobName, rest: string = "", query: Query = {}): string {
  return withQuery(encoded`/v1/job/${job.ID}` + rest, { namespace: job.Namespace, ...query });
}

/** A string literal of the filter language. */
export function quoted(text: string): string {
  return JSON.stringify(text);
}

/** A filter for records that have a text in one of some fields, in any case; empty for no text. */
export function containing(text: string, fields: string[]): string {
  const pattern = quoted("(?i)" + text.trim().replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  return text.trim() && `(${fields.map((field) => `${field} matches ${pattern}`).join(" or ")})`;
}

interface Options {
  method?: string;
  body?: unknown;
  signal?: AbortSignal;
  alsoStatus?: number;
  /** In place of the stored one. */
  token?: string;
}

export async function request(path: string, options: Options = {}): Promise<Response> {
  const secret = settings.ACLEnabled ? options.token ?? token.value : "";
  let response: Response;
  try {
    response = await fetch(withQuery(path, { region: region.value }), {
      method: options.method ?? (options.body === undefined ? "GET" : "POST"),
      body: options.body === undefined ? undefined : JSON.stringify(options.body),
      headers: [["X-Nomad-Token", secret], ["X-Serai-Proxy-Key", proxyKey.value]].filter(([, value]) => value !== "") as [string, string][],
      signal: options.signal,
      cache: "no-store",
    });
  } catch {
    throw new APIError(0, "The agent does not answer.");
  }
  if (response.ok || response.status === options.alsoStatus) return response;
  // A proxy's error page is of no use as text.
  const isPage = response.headers.get("Content-Type")?.startsWith("text/html");
  const text = isPage ? "" : (await response.text()).trim();
  // The API says "not found" of a node that is only out of reach, and may come back.
  const node = response.status === 404 && /^No path to node "[^"]*" \((.*), \w+\)/.exec(text)?.[1];
  if (node) throw new APIError(503, `Node ${node} is not connected to a server.`);
  throw new APIError(response.status, text || `${response.status} ${response.statusText}`);
}

/** Sends a request and decodes the answer. */
export async function call<T = unknown>(method: string, path: string, body?: unknown, secret?: string): Promise<T> {
  const text = await (await request(path, { method, body, token: secret })).text();
  return JSON.parse(text || "null");
}

/** For records whose write replaces whatever is there: throws unless the list at `path` still has `seen`, or still lacks a new one. */
export async function requireUnchanged<T extends { ModifyIndex?: number }>(noun: string, path: string, seen: T | undefined, matches: (record: T) => boolean): Promise<void> {
  const present = (await call<T[] | null>("GET", path))?.find(matches);
  if (present?.ModifyIndex === seen?.ModifyIndex) return;
  if (!seen) throw new Error(`A ${noun} of this name exists already.`);
  throw new Error(`The ${noun} was ${present ? "changed" : "deleted"} meanwhile. Cancel and look at it again.`);
}

/** Saves an answer as a file. A plain link would not carry the token. */
export async function download(path: string, name: string): Promise<void> {
  const bytes = new Blob([await (await request(path)).blob()], { type: "application/octet-stream" });
  const link = document.createElement("a");
  link.href = URL.createObjectURL(bytes);
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export function sleep(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}
