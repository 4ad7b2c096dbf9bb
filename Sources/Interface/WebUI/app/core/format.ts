// Numbers, times and bytes as text.

export function shortID(id: string): string {
  return id.slice(0, 8);
}

export function counted(count: number, noun: string, plural: string = `${noun}s`): string {
  return `${count.toLocaleString("en")} ${count === 1 ? noun : plural}`;
}

function scaled(value: number, step: number, units: string[]): string {
  let unit = 0;
  for (; value >= step && unit < units.length - 1; unit += 1) value /= step;
  return `${Number(value.toFixed(value < 100 ? 1 : 0))} ${units[unit]}`;
}

export function bytes(count: number): string {
  return scaled(count, 1024, ["B", "KiB", "MiB", "GiB", "TiB", "PiB"]);
}

export function mebibytes(count: number): string {
  return bytes(count * 2 ** 20);
}

export function megahertz(count: number): string {
  return scaled(count, 1000, ["MHz", "GHz", "THz"]);
}

/** Rounded down, with a second unit while the first has one digit: "4 h 58 min". */
export function duration(milliseconds: number): string {
  const seconds = milliseconds / 1000;
  if (seconds < 1) return `${Math.max(Math.round(milliseconds), 0)} ms`;
  if (seconds < 60) return `${Number(seconds.toFixed(seconds < 10 ? 1 : 0))} s`;
  const [size, unit, smallSize, smallUnit] = seconds < 3600 ? [60, "min", 1, "s"] : seconds < 172_800 ? [3600, "h", 60, "min"] : [86_400, "days", 3600, "h"];
  const [whole, rest] = [Math.floor(seconds / size), Math.floor((seconds % size) / smallSize)];
  return `${whole} ${unit}${whole < 10 && rest > 0 ? ` ${rest} ${smallUnit}` : ""}`;
}

/** Milliseconds of the API's nanoseconds, or of its text such as "1m3.5s". */
export function parsedDuration(span: number | string): number {
  if (typeof span === "number") return span / 1e6;
  const units: Record<string, number> = { h: 3600e3, m: 60e3, s: 1e3, ms: 1, µs: 1e-3, us: 1e-3, ns: 1e-6 };
  return sum([...span.matchAll(/([\d.]+)([a-zµ]+)/g)], ([, count, unit]) => Number(count) * (units[unit] ?? 0));
}

/** Nanoseconds without rounding: "1 min 30 s". */
export function exactDuration(nanoseconds: number): string {
  const units: [string, number][] = [["h", 3600e9], ["min", 60e9], ["s", 1e9], ["ms", 1e6], ["ns", 1]];
  const parts = units.map(([unit, size], at) => [Math.floor((nanoseconds % (units[at - 1]?.[1] ?? Infinity)) / size), unit]);
  return parts.filter(([count]) => count !== 0).flat().join(" ") || "0 s";
}

/** One of the servers' reasons, with a capital and a full stop. */
export function sentence(reason: string): string {
  return reason.replace(/^[a-z]+(?= )/, (word) => word[0].toUpperCase() + word.slice(1)).replace(/[^.!?]$/, "$&.");
}

/** Milliseconds since 1970 of the API's nanoseconds or RFC 3339 text; 0 for none. */
export function epoch(time: number | string | null | undefined): number {
  return Math.max((typeof time === "string" ? Date.parse(time) : (time ?? 0) / 1e6) || 0, 0);
}

export function relative(milliseconds: number): string {
  const age = Date.now() - milliseconds;
  if (Math.abs(age) < 10_000) return "just now";
  return age > 0 ? `${duration(age).split(" ", 2).join(" ")} ago` : `in ${duration(-age)}`;
}

/** A program and its arguments on one line. */
export function commandLine(words: string[]): string {
  return words.map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : JSON.stringify(word))).join(" ");
}

export function hostAndPort(host: string, port: number): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

export function fromBase64(text: string | null): Uint8Array {
  return Uint8Array.from(atob(text ?? ""), (character) => character.charCodeAt(0));
}

export function toBase64(text: string): string {
  return btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(""));
}

export function groupBy<T>(items: T[], key: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const group = groups.get(key(item));
    if (group) group.push(item);
    else groups.set(key(item), [item]);
  }
  return groups;
}

export function sum<T>(items: T[], value: (item: T) => number): number {
  return items.reduce((total, item) => total + value(item), 0);
}
