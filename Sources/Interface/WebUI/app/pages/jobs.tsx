// The list of jobs, searched and paged by the server.
import { h } from "preact";
import { Action } from "../components/action";
import { Badge, Content, Empty, JobLink, loaded, Page, Time } from "../components/basics";
import { brief, HealthBar, healthName, passingShare } from "../components/health";
import { Search, Select } from "../components/inputs";
import { ServerPages, table } from "../components/table";
import { quoted, withQuery } from "../core/api";
import { jobStatusTables } from "../core/queries";
import { denied } from "../core/rights";
import { navigate, parameter, setParameters } from "../core/router";
import { namespace } from "../core/session";
import { JobName, JobStatus } from "../core/types";

const pages = new ServerPages();

function counts({ ChildStatuses, Health }: JobStatus): Content {
  const active = ChildStatuses?.filter((status) => status !== "dead").length ?? 0;
  if (ChildStatuses) return <span class="muted">Launches: {active} active, {ChildStatuses.length - active} ended</span>;
  return Health && Health.Wanted + Health.Running > 0 && <HealthBar counts={Health} />;
}

/** One page of the jobs that match a filter; with a parent, of the jobs that it launched. */
export function jobList(conditions: string[], empty: Content, parent?: JobName): Content {
  const space = parent?.Namespace ?? namespace.value;
  const filter = [...conditions, ...(parent ? [`ParentID == ${quoted(parent.ID)}`] : [])].join(" and ");
  const path = withQuery("/v1/jobs/statuses", { namespace: space, filter, include_children: parent && true });
  const jobs = pages.live<JobStatus[]>(path, {
    tables: jobStatusTables,
    denied: denied("read-job", space),
  });
  return loaded(jobs, (rows) => [
    rows.length === 0 ? <Empty>{empty}</Empty> : table({
      rows,
      empty,
      pages,
      columns: [
        ["Job", (job) => <JobLink job={job} />],
        ["Status", (job) => <Badge status={healthName(job)} />],
        ["Allocations", counts, (job) => passingShare(job.Health)],
        ["Type", (job) => job.Type],
        ["Node pool", (job) => job.NodePool],
        ["Submitted", (job) => <Time at={job.SubmitTime} />],
        ["Reason", (job) => brief(job.Health?.Reason)],
      ],
    }),
    pages.pager(jobs.next),
  ]);
}

export function jobsPage(): JSX.Element {
  const [search, type, status] = ["search", "type", "status"].map(parameter);
  const pattern = quoted("(?i)" + search.trim().replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  const kinds: Record<string, string> = { periodic: "Periodic is not nil", parameterized: "ParameterizedJob is not nil" };
  const conditions = [
    search.trim() && `(ID matches ${pattern} or Name matches ${pattern})`,
    type && (kinds[type] ?? `Type == ${quoted(type)}`),
    status && `Status == ${quoted(status)}`,
  ].filter(Boolean);
  const empty = conditions.length > 0
    ? ["No job matches. ", <a href="/ui/jobs">Clear the filters</a>, "."]
    : ["There are no jobs here. ", <a href="/ui/jobs/run">Run one</a>, ", or choose another namespace."];
  const run = <Action label="Run job" tone="primary" denied={denied(["submit-job", "register-job"], namespace.value)} run={async () => navigate("/ui/jobs/run")} />;
  return (
    <Page title="Jobs" actions={run}>
      <div class="tools">
        <Search label="Search jobs" value={search} change={(value) => setParameters({ search: value })} />
        <Select label="Type" value={type} options={[["", "Any type"], "service", "batch", "system", "sysbatch", ...Object.keys(kinds)]} change={(value) => setParameters({ type: value })} />
        <Select label="Status" value={status} options={[["", "Any status"], "running", "pending", "dead"]} change={(value) => setParameters({ status: value })} />
      </div>
      {jobList(conditions, empty)}
    </Page>
  );
}
