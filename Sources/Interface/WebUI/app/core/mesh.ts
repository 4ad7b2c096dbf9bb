// Who may call whom: the intentions, joined with the calls that jobs declare.
import { jobRoute, withQuery } from "./api";
import { Live, live } from "./live";
import { denied } from "./rights";
import { Job, JobName, List, Service } from "./types";

export interface Intention {
  SourceName: string;
  DestinationName: string;
  Action: string;
  Description: string;
}

/** A pair of services that an intention or a job names. Either may be `*`. */
export interface Call {
  source: string;
  destination: string;
  /** The jobs that declare it. */
  jobs: JobName[];
  /** The intention for exactly this pair. */
  own?: Intention;
  /** The intention that decides; without one the default does. */
  deciding?: Intention;
  isAllowed: boolean;
}

export interface Mesh {
  calls: Call[];
  /** What holds for two services that no intention names. */
  allowsOthers: boolean;
}

const meshFilter = "Stop == false and (any TaskGroups as g { any g.Services as s { s.Connect is not nil } })";

function calledBy({ Connect }: Service): string[] {
  const upstreams = Connect?.SidecarService?.Proxy?.Upstreams ?? [];
  const routed = (Connect?.Gateway?.Ingress?.Listeners ?? []).flatMap((listener) => listener.Services ?? []);
  return [...upstreams.map((each) => each.DestinationName), ...routed.map((each) => each.Name)];
}

/** The jobs of the mesh that the token may read, in all namespaces, since those share the names of services. */
function meshJobs(): Live<Job[]> {
  if (denied("read-job", "*")) return { data: [] };
  const stubs = live<(JobName & { JobModifyIndex: number })[]>(withQuery("/v1/jobs", { namespace: "*", filter: meshFilter }), { tables: ["jobs"] });
  if (!stubs.data) return { error: stubs.error };
  // With its index in the address, a job is fetched again only when it has changed.
  const jobs = stubs.data.map((stub) => live<Job>(jobRoute(stub, "", { index: stub.JobModifyIndex - 1 }), { denied: denied("read-job", stub.Namespace) }));
  const missing = jobs.find(({ data, error }) => !data && error?.status !== 403 && error?.status !== 404);
  return missing ? { error: missing.error } : { data: jobs.flatMap(({ data }) => data ?? []) };
}

function joined(intentions: Intention[], jobs: Job[], allowsOthers: boolean): Call[] {
  const key = (source: string, destination: string): string => `${source} ${destination}`;
  const rules = new Map(intentions.map((each) => [key(each.SourceName, each.DestinationName), each]));
  const calls = new Map<string, Call>();
  function callOf(source: string, destination: string): Call {
    const own = rules.get(key(source, destination));
    const deciding = own ?? rules.get(key("*", destination)) ?? rules.get(key(source, "*")) ?? rules.get(key("*", "*"));
    const call = calls.get(key(source, destination)) ?? { source, destination, jobs: [], own, deciding, isAllowed: deciding ? deciding.Action === "allow" : allowsOthers };
    calls.set(key(source, destination), call);
    return call;
  }
  for (const each of intentions) callOf(each.SourceName, each.DestinationName);
  for (const job of jobs) {
    for (const service of job.TaskGroups.flatMap((group) => group.Services ?? [])) {
      // A name with a variable is known only on the node, and `*` is no one service.
      for (const called of calledBy(service).filter((name) => !/\$\{|\*/.test(service.Name + name))) {
        const declaring = callOf(service.Name, called).jobs;
        if (!declaring.includes(job)) declaring.push(job);
      }
    }
  }
  return [...calls.values()];
}

export function mesh(): Live<Mesh> {
  const options = { tables: ["intentions"], denied: denied(["operator:read", "operator:intention-read"]) };
  const intentions = live<List<Intention>>("/v1/intentions", options);
  const others = live<{ Allowed: boolean }>("/v1/intentions/check?source=*&destination=*", options);
  const jobs: Live<Job[]> = options.denied ? {} : meshJobs();
  if (intentions.data === undefined || !others.data || !jobs.data) return { error: intentions.error ?? others.error ?? jobs.error };
  return { data: { calls: joined(intentions.data ?? [], jobs.data, others.data.Allowed), allowsOthers: others.data.Allowed } };
}
