// What the token may do, as the servers decide it.
import { withQuery } from "./api";
import { Live, live } from "./live";
import { settings, token } from "./session";

interface Rights {
  Management: boolean;
  Cluster: string[] | null;
  Namespaces: Record<string, string[] | null> | null;
  /** For the path in the query. */
  Variables: string[] | null;
}

export function rights(namespace?: string, path?: string): Live<Rights> {
  return live(withQuery("/v1/acl/token/self/rights", { namespace, path }), { tables: ["acl", "namespaces"] });
}

/** Whether the agent serves this browser without a token, because an operator of its host runs it. */
export function isOperator(): boolean {
  return token.value === "" && rights().data?.Management === true;
}

function lacks(what: string): string {
  return token.value === "" ? `Sign in with a token that has ${what}.` : `Your token lacks ${what}.`;
}

/**
 * Why the token may not do something; undefined if it may. Any one of several capabilities suffices; the first is named.
 * Without a namespace the capability is the cluster's, such as "node:read". With "*" any namespace will do.
 */
export function denied(capabilities: string | string[], namespace?: string): string | undefined {
  const held = settings.ACLEnabled ? rights().data : undefined;
  if (!held || held.Management) return undefined;
  const wanted = [capabilities].flat();
  const lists = Object.entries(held.Namespaces ?? {}).filter(([name]) => namespace === "*" || name === namespace);
  const granted = namespace === undefined ? held.Cluster ?? [] : lists.flatMap(([, list]) => list ?? []);
  if (wanted.some((capability) => granted.includes(capability))) return undefined;
  if (wanted[0] === "management") return "This needs a management token.";
  const place = namespace === undefined || namespace === "*" ? "" : ` in namespace ${namespace}`;
  return lacks(wanted[0] + place);
}

/** Whether lists leave out what the token may not read. They do so silently, so nobody can tell if something is missing. */
export function isLimited(): boolean {
  return settings.ACLEnabled && !rights().data?.Management;
}

/** How far a list of one namespace or of "*" has looked, to end a sentence that says what it lacks. Empty for everywhere. */
export function within(namespace: string): string {
  if (namespace !== "*") return ` in namespace ${namespace}`;
  return isLimited() ? " in the namespaces that your token may read" : "";
}

/** What `deniedVariable` says until it knows. */
export const checking: string = "Checking your token…";

/** The same for one variable; the capability is "read", "write" or "destroy". */
export function deniedVariable(capability: string, namespace: string, path: string): string | undefined {
  if (!settings.ACLEnabled || rights().data?.Management) return undefined;
  const held = rights(namespace, path).data;
  if (!held) return checking;
  return held.Variables?.includes(`variables:${capability}`) ? undefined : lacks(`${capability} on variable ${path}`);
}
