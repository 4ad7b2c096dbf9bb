// Keeps what the page shows current, over one long-lived connection.
//
// A view calls `live` while it is drawn and names the tables that the answer depends on. One blocking query follows the
// indexes of all tables, and an answer is fetched again when one of its tables has moved past it. A hidden tab holds no
// connection, because all tabs share the browser's six.
import { APIError, messageOf, request, sleep } from "./api";
import { redraw } from "./redraw";
import { region, token } from "./session";

export interface Live<T> {
  data?: T;
  error?: APIError;
  /** The token of the next page. */
  next?: string;
}

export interface LiveOptions {
  /** Beginnings of table names in `/v1/status/indexes`; "" matches all. */
  tables?: string[];
  /** Milliseconds between fetches, for what no table tracks. */
  every?: number;
  body?: unknown;
  /** The answer is not JSON. */
  isText?: boolean;
  /** It is asked without the token, which may have expired. */
  isAnonymous?: boolean;
  /** A status other than 200 that comes with an ordinary answer. */
  alsoStatus?: number;
  /** Why the token may not ask; then nothing is sent. */
  denied?: string;
}

interface Entry {
  path: string;
  options: LiveOptions;
  value: Live<unknown>;
  /** The last drawing that used it. */
  drawing: number;
  /** It has every change up to this index; -1 when it must be fetched. */
  index: number;
  isFetching: boolean;
  fetchedAt: number;
  /** Slow answers are fetched less often. */
  notBefore: number;
}

const waitSeconds = 25;
const unusedEntries = 20;
const entries = new Map<string, Entry>();
let drawing = 0;
let identity = "";
let indexes: Record<string, number> = {};
let timer = 0;
/** The region that `indexes` are of. */
let followedRegion = region.value;
/** Ends the blocking query. */
let waiting = new AbortController();

/** Set while the agent cannot be asked. */
export let outage: { since: number; reason: string } | undefined;

export function live<T>(path: string, options: LiveOptions = {}): Live<T> {
  if (options.denied) return { error: new APIError(403, options.denied) };
  const key = path + (options.body === undefined ? "" : JSON.stringify(options.body));
  let entry = entries.get(key);
  if (!entry) {
    entry = { path, options, value: {}, drawing, index: -1, isFetching: false, fetchedAt: 0, notBefore: 0 };
    entries.set(key, entry);
  }
  // Two pages may want the same answer at different rates.
  [entry.drawing, entry.options] = [drawing, options];
  return entry.value as Live<T>;
}

/** Runs one drawing, then fetches what it lacked. */
export function tracking(draw: () => void): void {
  const current = `${region.value} ${token.value}`;
  if (identity !== current) entries.clear();
  identity = current;
  if (followedRegion !== region.value) {
    // Every region has a log of its own, so one's indexes say nothing about another.
    [followedRegion, indexes, outage] = [region.value, {}, undefined];
    waiting.abort();
  }
  drawing += 1;
  draw();
  const unused = [...entries].filter(([, entry]) => entry.drawing !== drawing);
  unused.sort(([, left], [, right]) => right.drawing - left.drawing);
  for (const [key] of unused.slice(unusedEntries)) entries.delete(key);
  fetchWhatIsDue();
}

/** Fetches everything again, after the user has changed something. */
export function refresh(): void {
  for (const entry of entries.values()) {
    entry.index = -1;
    entry.notBefore = 0;
  }
  redraw();
}

function newestIndex(entry: Entry): number {
  const tables = entry.options.tables ?? [];
  const names = Object.keys(indexes).filter((name) => tables.some((table) => name.startsWith(table)));
  return Math.max(0, ...names.map((name) => indexes[name]));
}

function dueTime(entry: Entry): number {
  if (newestIndex(entry) > entry.index) return entry.notBefore;
  const status = entry.value.error?.status;
  const every = status === 0 || (status ?? 0) >= 500 ? 3000 : entry.options.every;
  return every === undefined ? Infinity : Math.max(entry.fetchedAt + every, entry.notBefore);
}

function fetchWhatIsDue(): void {
  clearTimeout(timer);
  const now = performance.now();
  let next = Infinity;
  for (const entry of entries.values()) {
    if (entry.drawing !== drawing || entry.isFetching) continue;
    if (entry.fetchedAt > 0 && (document.hidden || outage)) continue;
    const due = dueTime(entry);
    if (due <= now) void fetchEntry(entry);
    else next = Math.min(next, due);
  }
  if (next < Infinity) timer = setTimeout(fetchWhatIsDue, next - now);
}

async function fetchEntry(entry: Entry): Promise<void> {
  const began = performance.now();
  entry.isFetching = true;
  entry.index = newestIndex(entry);
  try {
    const { body, alsoStatus, isText, isAnonymous } = entry.options;
    const response = await request(entry.path, { body, alsoStatus, token: isAnonymous ? "" : undefined });
    entry.value = { data: await (isText ? response.text() : response.json()), next: response.headers.get("X-Nomad-NextToken") ?? undefined };
    if (entry.index >= 0) entry.index = Math.max(entry.index, Number(response.headers.get("X-Nomad-Index")));
  } catch (caught) {
    const error = caught instanceof APIError ? caught : new APIError(0, messageOf(caught));
    // What is gone or forbidden is not shown any more; what merely cannot be reached is.
    entry.value = error.status === 0 || error.status >= 500 ? { ...entry.value, error } : { error };
  }
  entry.isFetching = false;
  entry.fetchedAt = performance.now();
  entry.notBefore = entry.fetchedAt + Math.min(Math.max(250, 4 * (entry.fetchedAt - began)), 10_000);
  redraw();
}

/** Follows the tables' indexes for as long as the page is open. */
export async function followIndexes(): Promise<void> {
  let [asked, index] = [followedRegion, 0];
  document.addEventListener("visibilitychange", () => (document.hidden ? waiting.abort() : redraw()));
  for (;;) {
    while (document.hidden) {
      await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
    }
    const controller = (waiting = new AbortController());
    if (asked !== followedRegion) [asked, index] = [followedRegion, 0];
    const deadline = setTimeout(() => controller.abort(), (waitSeconds + 10) * 1000);
    try {
      const path = `/v1/status/indexes?index=${index}&wait=${waitSeconds}s`;
      const response = await request(path, { signal: controller.signal, token: "" });
      const newest = Number(response.headers.get("X-Nomad-Index"));
      indexes = await response.json();
      if (outage || newest < index) refresh();
      outage = undefined;
      index = newest;
      fetchWhatIsDue();
    } catch (error) {
      index = 0;
      if (!document.hidden && asked === followedRegion) {
        outage = { since: outage?.since ?? Date.now(), reason: messageOf(error) };
      }
      redraw();
    }
    clearTimeout(deadline);
    await sleep(outage ? 1500 : 200);
  }
}
