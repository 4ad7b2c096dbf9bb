// What is failing, blocked or deploying now, and why.
import { h } from "preact";
import { Reason } from "../components/allocations";
import { Badge, Content, Empty, JobLink, loaded, Meter, Notice, Page, Section, Time } from "../components/basics";
import { healthBar, healthName, healthReason } from "../components/health";
import { whyUnplaced } from "../components/placement";
import { withQuery } from "../core/api";
import { counted, groupBy, mebibytes, megahertz, sum } from "../core/format";
import { allocationProblem, nodeCapacity, nodeState } from "../core/health";
import { Live, live } from "../core/live";
import { allocationsWhere, jobStatusTables, labelledJobs, nodes, nodeUsage, serverHealth } from "../core/queries";
import { denied, within } from "../core/rights";
import { jobOf, jobPage, nodePage } from "../core/router";
import { namespace } from "../core/session";
import { AllocationStub, JobStatus, NodeStub } from "../core/types";

/** The view is made only for the findings that are shown, because it may ask the agent for more. */
interface Finding {
  status: string;
  subject: Content;
  view: () => Content;
  figure?: Content;
}

const shownFindings = 25;

function jobFindings(jobs: JobStatus[], statuses: string[]): Finding[] {
  return statuses.flatMap((status) => jobs.flatMap((job) => {
    const { Health: health, LatestDeployment: deployment } = job;
    if (health?.Status !== status) return [];
    const view = (): Content => [
      status === "deploying" && !health.Reason && `Version ${job.Version} is being rolled out.`,
      (status === "blocked" && !job.ChildStatuses && whyUnplaced(job, "")) || healthReason(health),
      status === "deploying" && deployment?.RequiresPromotion && !deployment.AllAutoPromote && [" ", <a href={jobPage(job)}>See the canaries</a>],
    ];
    return { status, subject: <JobLink job={job} />, view, figure: healthBar(job) };
  }));
}

/** A parameterized job's health says nothing of its dispatches, which may each fail for a reason of their own. */
function failedDispatches(jobs: JobStatus[]): Live<AllocationStub[]> {
  if (!jobs.some((job) => job.ChildStatuses?.length)) return { data: [] };
  const failed = 'DesiredStatus == "run" and NextAllocation == "" and ClientStatus != "running" and ClientStatus != "complete"';
  return allocationsWhere(namespace.value, `JobID contains "/dispatch-" and ${failed}`, 500);
}

function dispatchFindings(jobs: JobStatus[], allocations: AllocationStub[]): Finding[] {
  const byParent = groupBy(allocations.filter(allocationProblem), (each) => jobPage({ ...jobOf(each), ID: each.JobID.replace(/\/dispatch-.*/, "") }));
  return jobs.flatMap((job) => {
    const [latest, ...others] = (!job.Stop && byParent.get(jobPage(job))) || [];
    const view = (): Content => [
      <JobLink job={labelledJobs([latest], latest.Namespace)(latest)} />, " failed ", <Time at={latest.ModifyTime} />, ". ", <Reason allocation={latest} />,
      others.length > 0 && <span class="muted"> and {others.length} more</span>,
    ];
    return latest ? { status: "failed", subject: <JobLink job={job} />, view } : [];
  });
}

function nodeFindings(all: NodeStub[]): Finding[] {
  return all.flatMap((node) => {
    const state = nodeState(node);
    const subject = <a href={nodePage(node.ID)}>Node {node.Name}</a>;
    const [name, driver] = Object.entries(node.Drivers ?? {}).find(([, each]) => each.Detected && !each.Healthy) ?? [];
    if (state === "down" || state === "disconnected") {
      return { status: state, subject, view: () => node.StatusDescription || "Its heartbeats have stopped. Check its agent and its network." };
    }
    if (state === "draining") return { status: state, subject, view: () => "Its allocations are moving to other nodes." };
    return driver ? { status: "unhealthy", subject, view: () => `Driver ${name}: ${driver.HealthDescription}` } : [];
  });
}

function serverFindings(): Finding[] {
  return (serverHealth().data?.Servers ?? []).filter((server) => !server.Healthy).map((server) => ({
    status: "unhealthy",
    subject: <a href="/ui/servers">Server {server.Name}</a>,
    view: () => "It is out of contact with the leader, or behind its log.",
  }));
}

function findingList(title: string, findings: Finding[]): Content {
  return findings.length > 0 && (
    <Section title={title}>
      <ul class="findings">
        {findings.slice(0, shownFindings).map(({ status, subject, view, figure }) => (
          <li><div><Badge status={status} /></div><strong>{subject}</strong><div class="finding"><div>{view()}</div>{figure}</div></li>
        ))}
      </ul>
      {findings.length > shownFindings && <p class="muted">And {findings.length - shownFindings} more.</p>}
    </Section>
  );
}

function capacity(all: NodeStub[]): Content {
  const usage = nodeUsage();
  const ready = all.filter((node) => node.Status === "ready");
  const total = ready.map(nodeCapacity);
  const used = ready.flatMap((node) => usage.get(node.ID) ?? []);
  if (all.length === 0) return <Empty>There are no nodes. Start an agent with <code>-client</code> to run jobs.</Empty>;
  if (usage.size === 0) return loaded({}, () => null);
  return (
    <div class="cards">
      <div class="card"><Meter label="CPU" used={sum(used, (each) => each.CPU)} total={sum(total, (each) => each.cpu)} unit={megahertz} /></div>
      <div class="card"><Meter label="Memory" used={sum(used, (each) => each.MemoryMB)} total={sum(total, (each) => each.memory)} unit={mebibytes} /></div>
      <div class="card"><Meter label="Disk" used={sum(used, (each) => each.DiskMB)} total={sum(total, (each) => each.disk)} unit={mebibytes} /></div>
      <div class="card">
        <a href="/ui/clients">{ready.length} of {counted(all.length, "node")} ready</a>
        <div><a href="/ui/topology">{counted(sum(used, (each) => each.Allocations), "allocation")}</a></div>
      </div>
    </div>
  );
}

export function overviewPage(): JSX.Element {
  const statuses = live<JobStatus[]>(withQuery("/v1/jobs/statuses", { namespace: namespace.value }), {
    tables: jobStatusTables,
    denied: denied("read-job", namespace.value),
  });
  const [jobs, allNodes] = [statuses.data ?? [], nodes()];
  const dispatches = failedDispatches(jobs);
  const failing = [...jobFindings(jobs, ["failing", "failed", "degraded"]), ...dispatchFindings(jobs, dispatches.data ?? [])];
  const blocked = jobFindings(jobs, ["blocked"]);
  const hosts = [...serverFindings(), ...nodeFindings(allNodes.data ?? [])];
  const counts = [...groupBy(jobs, healthName)].sort().map(([status, each]) => <a class="whole" href={withQuery("/ui/jobs", { status })}>{each.length} {status}</a>);
  function verdict(): Content {
    const place = within(namespace.value);
    if (jobs.length === 0) return <Empty>There are no jobs{place || " yet"}. <a href="/ui/jobs/run">Run {place ? "one" : "your first job"}</a>.</Empty>;
    if (failing.length + blocked.length + hosts.length > 0) return null;
    // All is well only when every answer is there. What the token may not read is named as such.
    const awaited = [dispatches, allNodes, serverHealth()].find(({ data, error }) => !data && error?.status !== 403);
    const unseen = [!allNodes.data && "nodes", !serverHealth().data && "servers"].filter(Boolean).join(" or ");
    return loaded<unknown>(awaited ?? { data: true }, () => (
      <Notice tone={unseen ? "quiet" : "good"}>
        {place || unseen ? "No job" : "Nothing"} is failing or blocked{place}.{unseen && ` Your token may not read the health of ${unseen}.`}
      </Notice>
    ));
  }
  return (
    <Page title="Overview" actions={jobs.length > 0 && <span class="links"><span class="muted">{counted(jobs.length, "job")}:</span>{counts}</span>}>
      {loaded(statuses, verdict)}
      {findingList("Failing", failing)}
      {findingList("Blocked", blocked)}
      {findingList("Nodes and servers", hosts)}
      {findingList("Deploying or starting", jobFindings(jobs, ["deploying", "starting"]))}
      <Section title="Capacity reserved">{loaded(allNodes, capacity)}</Section>
    </Page>
  );
}
