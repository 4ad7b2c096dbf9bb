// The address bar. Pages have the addresses that they have in Nomad.
import { encoded, Query, withQuery } from "./api";
import { redraw } from "./redraw";
import { namespace, region } from "./session";
import { JobName } from "./types";

const listeners: (() => void)[] = [];

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** The decoded segments after `/ui/`. */
export function segments(): string[] {
  return location.pathname.split("/").slice(2).filter(Boolean).map(decoded);
}

export function parameter(name: string): string {
  return new URLSearchParams(location.search).get(name) ?? "";
}

/** Changes items of the query in place; empty values are removed. */
export function setParameters(query: Query): void {
  const all = { ...Object.fromEntries(new URLSearchParams(location.search)), ...query };
  replaceAddress(withQuery(location.pathname, all));
}

/** Changes the address without a new step for Back. */
export function replaceAddress(address: string): void {
  history.replaceState(null, "", address);
  redraw();
}

export function navigate(address: string): void {
  history.pushState(null, "", address);
  arrive();
  window.scrollTo(0, 0);
  queueMicrotask(() => document.querySelector("main")?.focus({ preventScroll: true }));
}

/** Calls `listener` whenever a link, Back or Forward changes the page. */
export function onNavigation(listener: () => void): void {
  listeners.push(listener);
}

function arrive(): void {
  for (const listener of listeners) listener();
  if (parameter("namespace")) namespace.value = parameter("namespace");
  if (parameter("region")) region.value = parameter("region");
  redraw();
}

/** Makes plain links within the UI change the page without loading it again. */
export function startRouting(): void {
  arrive();
  window.addEventListener("popstate", arrive);
  document.addEventListener("click", (event) => {
    const address = (event.target as Element).closest("a:not([target])")?.getAttribute("href");
    if (!address?.startsWith("/ui/") || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    navigate(address);
  });
}

/** Splits `NAME@NAMESPACE/rest…`, where the name may hold slashes. */
export function splitName(parts: string[]): [JobName, string[]] {
  const end = Math.max(parts.findIndex((part) => part.includes("@")), 0) + 1;
  const text = parts.slice(0, end).join("/");
  const at = text.lastIndexOf("@");
  const name = at < 0 ? { ID: text, Namespace: parameter("namespace") || "default" } : { ID: text.slice(0, at), Namespace: text.slice(at + 1) };
  return [name, parts.slice(end)];
}

export function jobPage(job: JobName): string {
  return encoded`/ui/jobs/${job.ID}@${job.Namespace}`;
}

export function deploymentPage(job: JobName, id: string): string {
  return withQuery(`${jobPage(job)}/deployments`, { deployment: id });
}

export function jobOf(record: { JobID: string; Namespace: string }): JobName {
  return { ID: record.JobID, Namespace: record.Namespace };
}

export function allocationPage(id: string): string {
  return encoded`/ui/allocations/${id}`;
}

export function taskPage(allocation: string, task: string): string {
  return encoded`/ui/allocations/${allocation}/${task}`;
}

export function nodePage(id: string): string {
  return encoded`/ui/clients/${id}`;
}

export function variablePage(path: string, space: string): string {
  return encoded`/ui/variables/var/${path}@${space}`;
}
