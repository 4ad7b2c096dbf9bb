// The jobs that wait, and what for.
import { h } from "preact";
import { Badge, Content, JobLink, loaded, Page, Section, Time } from "../components/basics";
import { ServerPages, table } from "../components/table";
import { jobRoute, withQuery } from "../core/api";
import { sentence } from "../core/format";
import { live } from "../core/live";
import { jobStatusTables, labelledJobs } from "../core/queries";
import { denied, within } from "../core/rights";
import { namespace } from "../core/session";
import { Job, List } from "../core/types";

interface QueuedJob { Position: number; Namespace: string; JobID: string; Tenant: string; Priority: number; Allocations: number; SubmitTime: number; Reason: string; ExpectedStart: number }
interface Tenant { Name: string; Usage: number; Resource: string; Running: number; Waiting: number }
interface Link { JobID: string; TaskGroup: string; Kind: string; Name: string; Status: string; State: "met" | "waiting" | "failed"; Reason: string }

const pages = new ServerPages();
const tones = { met: "good", waiting: "busy", failed: "bad" };

/** What a job waits for, and what that waits for in turn. */
export function dependencies(job: Job): Content {
  if (!job.Dependency && !job.TaskGroups.some((group) => group.Dependency)) return null;
  const rows = live<List<Link>>(jobRoute(job, "/dependencies"), { tables: jobStatusTables, denied: denied("read-job", job.Namespace) }).data ?? [];
  const link = (ID: string): Content => <JobLink job={{ ID, Namespace: job.Namespace }} />;
  return rows.length > 0 && (
    <Section title="Dependencies">
      {table({
        rows,
        empty: "It waits for nothing.",
        columns: [
          ["Job", (each) => link(each.JobID)],
          ["Group", (each) => each.TaskGroup],
          ["Waits for", (each) => (each.Kind === "job" ? link(each.Name) : `group ${each.Name}`)],
          ["To be", (each) => each.Status],
          ["State", (each) => <Badge status={each.State} tone={tones[each.State]} />],
          ["Reason", (each) => each.Reason && sentence(each.Reason)],
        ],
      })}
    </Section>
  );
}

export function queuePage(): JSX.Element {
  const options = { tables: jobStatusTables, denied: denied("read-job", namespace.value) };
  const jobs = pages.live<List<QueuedJob>>(withQuery("/v1/queue/jobs", { namespace: namespace.value }), options);
  const tenants = live<List<Tenant>>(withQuery("/v1/queue/tenants", { namespace: namespace.value }), options).data ?? [];
  const labelled = labelledJobs(jobs.data ?? [], namespace.value);
  return (
    <Page title="Queue">
      {loaded(jobs, (rows) => table({
        rows: rows ?? [],
        pages,
        empty: `No jobs are waiting${within(namespace.value)}.`,
        columns: [
          ["Place", (each) => each.Position > 0 && each.Position, (each) => each.Position || Number.MAX_SAFE_INTEGER],
          ["Job", (each) => <JobLink job={labelled(each)} />],
          ["Tenant", (each) => each.Tenant],
          ["Priority", (each) => each.Priority],
          ["Allocations", (each) => each.Allocations],
          ["Submitted", (each) => <Time at={each.SubmitTime} />, (each) => each.SubmitTime],
          ["Expected start", (each) => each.ExpectedStart > 0 && <Time at={each.ExpectedStart} />, (each) => each.ExpectedStart],
          ["Reason", (each) => sentence(each.Reason)],
        ],
      }))}
      {pages.pager(jobs.next)}
      {tenants.length > 0 && (
        <Section title="Tenants, the next in turn first">
          {table({
            rows: tenants,
            empty: "No batch work has run recently.",
            columns: [
              ["Tenant", (each) => each.Name],
              ["Recent use", (each) => `${Math.round(each.Usage * 100)} %`, (each) => each.Usage],
              ["Resource", (each) => each.Resource],
              ["Running allocations", (each) => each.Running],
              ["Waiting jobs", (each) => each.Waiting],
            ],
          })}
        </Section>
      )}
    </Page>
  );
}
