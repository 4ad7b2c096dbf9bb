// Live queries that several pages share.
import { encoded, jobRoute, Query, quoted, withQuery } from "./api";
import { Live, live } from "./live";
import { denied, rights } from "./rights";
import { settings } from "./session";
import { jobOf, jobPage } from "./router";
import { AllocationStub, HostStats, Job, JobName, JobStatus, List, Member, Namespace, NodeStub, NodeUsage, ServerHealth } from "./types";

export const jobStatusTables: string[] = ["jobs", "allocations", "deployments", "evaluations"];

export function jobDefinition(job: JobName): Live<Job> {
  return live(jobRoute(job), { tables: ["jobs"], denied: denied("read-job", job.Namespace) });
}

export function jobStatuses(jobs: JobName[], namespace: string): Live<JobStatus[]> {
  if (jobs.length === 0) return { data: [] };
  const body = { Jobs: jobs.map(({ ID, Namespace }) => ({ ID, Namespace })), IncludeChildren: true };
  return live(withQuery("/v1/jobs/statuses", { namespace }), { tables: jobStatusTables, body });
}

/** Gives the job of each of these records, a dispatched job with the parameters that label it. */
export function labelledJobs<Row extends { JobID: string; Namespace: string }>(rows: Row[], namespace: string): (row: Row) => JobName {
  const launches = new Map(rows.filter((row) => row.JobID.includes("/dispatch-")).map(jobOf).map((job) => [jobPage(job), job]));
  const known = new Map(jobStatuses([...launches.values()], namespace).data?.map((job) => [jobPage(job), job]));
  return (row) => known.get(jobPage(jobOf(row))) ?? jobOf(row);
}

export function jobAllocations(job: JobName): Live<AllocationStub[]> {
  return live(jobRoute(job, "/allocations"), { tables: ["allocations"], denied: denied("read-job", job.Namespace) });
}

/** By allocation, why a check is critical. */
function criticalInstances(query: Query & { namespace: string }): Map<string, string> {
  type Services = { Instances: List<{ AllocID: string; Status: string; Reason: string }> }[];
  const services = live<Services>(withQuery("/v1/services/health", query), { tables: ["services", "catalog", "allocations"], denied: denied("read-job", query.namespace) });
  const instances = (services.data ?? []).flatMap((each) => each.Instances ?? []);
  return new Map(instances.filter((each) => each.Status === "critical").map((each) => [each.AllocID, each.Reason]));
}

/** The same for the services of one job. */
export function failingChecks(job: Job): Map<string, string> {
  const hasServices = job.TaskGroups.some((group) => [group, ...group.Tasks].some((each) => each.Services?.length));
  return hasServices ? criticalInstances({ namespace: job.Namespace, job: job.ID }) : new Map();
}

export function failingChecksOnNode(node: string): Map<string, string> {
  return criticalInstances({ namespace: "*", filter: `any Instances as each { each.NodeID == ${quoted(node)} and each.Status == "critical" }` });
}

/** Newest first. */
export function allocationsWhere(namespace: string, filter: string, limit?: number): Live<AllocationStub[]> {
  return live(withQuery("/v1/allocations", { namespace, filter, reverse: true, per_page: limit }), {
    tables: ["allocations"],
    denied: denied("read-job", namespace),
  });
}

export function nodes(): Live<NodeStub[]> {
  return live("/v1/nodes?resources=true", { tables: ["nodes"], denied: denied("node:read") });
}

export function nodeUsage(): Map<string, NodeUsage> {
  const usage = live<NodeUsage[]>("/v1/nodes/usage", { tables: ["nodes", "allocations"], denied: denied("node:read") });
  return new Map((usage.data ?? []).map((each) => [each.ID, each]));
}

/** What a node's machine uses now. The node itself is asked, every so many milliseconds. */
export function hostStats(node: string, every: number): Live<HostStats> {
  return live(withQuery("/v1/client/stats", { node_id: node }), { every, denied: denied("node:read") });
}

export function namespaces(): Live<Namespace[]> {
  return live("/v1/namespaces", { tables: ["namespaces"] });
}

/** Those in which the token has any right. */
export function namespaceNames(): string[] {
  return settings.ACLEnabled ? Object.keys(rights().data?.Namespaces ?? {}) : (namespaces().data ?? []).map((each) => each.Name);
}

export function members(every: number = 5000): Live<{ Members: Member[] }> {
  return live("/v1/agent/members", { every, denied: denied("node:read") });
}

export function serverHealth(): Live<ServerHealth> {
  return live("/v1/operator/autopilot/health", { every: 5000, denied: denied("operator:read"), alsoStatus: 429 });
}

export function clientRoute(allocation: string, rest: string): string {
  return encoded`/v1/client/allocation/${allocation}/` + rest;
}
