// The list of jobs, searched and paged by the server.
import { h } from "preact";
import { Action } from "../components/action";
import { Badge, Content, Empty, JobLink, loaded, Page, Time } from "../components/basics";
import { brief, healthBar, healthName, passingShare } from "../components/health";
import { Search, Select } from "../components/inputs";
import { Column, ServerPages, table } from "../components/table";
import { containing, quoted, withQuery } from "../core/api";
import { counted } from "../core/format";
import { live } from "../core/live";
import { jobStatusTables } from "../core/queries";
import { denied, within } from "../core/rights";
import { jobPage, navigate, parameter, setParameters } from "../core/router";
import { namespace } from "../core/session";
import { JobName, JobStatus } from "../core/types";

const pages = new ServerPages();
const kinds: Record<string, string> = { periodic: "Periodic is not nil", parameterized: "ParameterizedJob is not nil" };
/** The statuses that the overview lists as failing or blocked. */
const troubled = ["failing", "failed", "degraded", "blocked"];
const statuses = [...troubled, "deploying", "starting", "healthy", "running", "active", "complete", "stopped", "scaled to 0"];

const nodePool: Column<JobStatus> = ["Node pool", (job) => job.NodePool];

function counts(job: JobStatus): Content {
  if (!job.ChildStatuses) return healthBar(job);
  const active = job.ChildStatuses.filter((status) => status !== "dead").length;
  return <span class="muted whole">{counted(job.ChildStatuses.length, "launch", "launches")}{active > 0 && `, ${active} active`}</span>;
}

export function typeName({ Type }: { Type: string }, launches: "periodic" | "parameterized" | false | undefined): string {
  return launches ? `${launches} ${Type}` : Type;
}

function hasStatus(job: JobStatus, status: string): boolean {
  if (status === "trouble") return troubled.includes(healthName(job));
  return (statuses.includes(status) ? healthName(job) : job.Status) === status;
}

/** One page of the jobs that match a filter; with a parent, of the jobs that it launched. */
export function jobList(conditions: string[], empty: Content, parent?: JobName, status: string = ""): Content {
  const space = parent?.Namespace ?? namespace.value;
  const filter = [...conditions, ...(parent ? [`ParentID == ${quoted(parent.ID)}`] : [])].join(" and ");
  const path = (filter: string): string => withQuery("/v1/jobs/statuses", { namespace: space, filter, include_children: parent && true });
  const options = { tables: jobStatusTables, denied: denied("read-job", space) };
  // The servers' filter does not see health, so with a status the browser filters and pages.
  const jobs = status ? live<JobStatus[]>(path(filter), options) : pages.live<JobStatus[]>(path(filter), options);
  // An entry says that its job launches others, but not how.
  const dispatching = jobs.data?.some((job) => job.ChildStatuses) ? live<JobStatus[]>(path(kinds.parameterized), { ...options, tables: ["jobs"] }).data : undefined;
  const launches = (job: JobStatus): "periodic" | "parameterized" | undefined =>
    job.ChildStatuses && dispatching ? (dispatching.some((each) => jobPage(each) === jobPage(job)) ? "parameterized" : "periodic") : undefined;
  return loaded({ ...jobs, data: jobs.data?.filter((job) => !status || hasStatus(job, status)) }, (rows) => [
    rows.length === 0 ? <Empty>{empty}</Empty> : table({
      rows,
      empty,
      pages,
      columns: [
        ["Job", (job) => [<JobLink job={job} />, job.Name !== job.ID && <div class="muted">{job.Name}</div>]],
        ["Status", (job) => <Badge status={healthName(job)} />],
        ["Allocations", counts, (job) => passingShare(job.Health)],
        ["Type", (job) => typeName(job, launches(job))],
        ...(rows.some((job) => job.NodePool !== "default") ? [nodePool] : []),
        ["Submitted", (job) => <Time at={job.SubmitTime} />],
        ["Reason", (job) => brief(job.Health?.Reason)],
      ],
    }),
    !status && pages.pager(jobs.next),
  ]);
}

export function jobsPage(): JSX.Element {
  const [search, type, status, pool] = ["search", "type", "status", "pool"].map(parameter);
  const pools = (live<{ Name: string }[]>("/v1/node/pools").data ?? []).map((each) => each.Name);
  const conditions = [
    containing(search, ["ID", "Name"]),
    type && (kinds[type] ?? `Type == ${quoted(type)}`),
    pool && `NodePool == ${quoted(pool)}`,
  ].filter(Boolean);
  const empty = conditions.length > 0 || status
    ? [`No job${within(namespace.value)} matches. `, <a href="/ui/jobs">Clear the filters</a>, "."]
    : [`There are no jobs${within(namespace.value)}. `, <a href="/ui/jobs/run">Run one</a>, "."];
  const run = <Action label="Run job" tone="primary" denied={denied(["submit-job", "register-job"], namespace.value)} run={async () => navigate("/ui/jobs/run")} />;
  return (
    <Page title="Jobs" actions={run}>
      <div class="tools">
        <Search label="Search jobs" value={search} change={(value) => setParameters({ search: value })} />
        <Select label="Type" value={type} options={[["", "Any type"], "service", "batch", "system", "sysbatch", ...Object.keys(kinds)]} change={(value) => setParameters({ type: value })} />
        <Select label="Status" value={status} options={[["", "Any status"], ["trouble", "Needs attention"], ...statuses]} change={(value) => setParameters({ status: value })} />
        {(pool || pools.some((name) => name !== "all" && name !== "default")) && (
          <Select label="Node pool" value={pool} options={[["", "Any pool"], ...pools]} change={(value) => setParameters({ pool: value })} />
        )}
      </div>
      {jobList(conditions, empty, undefined, status)}
    </Page>
  );
}
