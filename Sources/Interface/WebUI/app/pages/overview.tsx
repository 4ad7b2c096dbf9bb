// What is failing, blocked or deploying now, and why.
import { h } from "preact";
import { Reason } from "../components/allocations";
import { Badge, Content, Empty, JobLink, loaded, Meter, Notice, Page, Section, Time } from "../components/basics";
import { unplacedGroups, Why } from "../components/placement";
import { encoded, withQuery } from "../core/api";
import { counted, groupBy, mebibytes, megahertz, sum } from "../core/format";
import { allocationProblem, jobHealth, nodeCapacity, nodeState } from "../core/health";
import { Live, live } from "../core/live";
import { allocationsWhere, jobStatusTables, nodes, nodeUsage, serverHealth } from "../core/queries";
import { denied } from "../core/rights";
import { jobOf, jobPage, nodePage } from "../core/router";
import { namespace } from "../core/session";
import { AllocationStub, Deployment, Evaluation, JobName, JobStatus, NodeStub } from "../core/types";

/** The view is made only for the findings that are shown, because it may ask the agent for more. */
interface Finding {
  status: string;
  subject: Content;
  view: () => Content;
}

const shownFindings = 12;
const troubled = 'DesiredStatus == "run" and NextAllocation == "" and ClientStatus != "running" and ClientStatus != "complete"';

function ofJob(status: string, job: JobName, view: () => Content): Finding {
  return { status, subject: <JobLink job={job} />, view };
}

function reasons(allocations: AllocationStub[]): Content {
  return [<Reason allocation={allocations[0]} />, allocations.length > 1 && <span class="muted"> and {allocations.length - 1} more</span>];
}

function failingJobs(jobs: JobStatus[], allocations: AllocationStub[]): Finding[] {
  const known = new Map(jobs.map((job) => [jobPage(job), job]));
  // A launched job is reported as its parent.
  const byJob = groupBy(allocations, (each) =>
    jobPage(known.has(jobPage(jobOf(each))) ? jobOf(each) : { ...jobOf(each), ID: each.JobID.replace(/\/(periodic|dispatch)-.*/, "") }),
  );
  return jobs.flatMap((job) => {
    const health = jobHealth(job);
    const own = byJob.get(jobPage(job));
    const deployment = job.LatestDeployment;
    if (job.Stop) return [];
    if (own && health === "active") {
      return ofJob("failed", job, () => ["A launch failed ", <Time at={own[0].ModifyTime} />, ". ", reasons(own)]);
    }
    if (own && !["healthy", "complete", "scaled to 0"].includes(health)) {
      return ofJob(health === "failed" ? health : "failing", job, () => reasons(own));
    }
    if (deployment?.Status === "failed" && deployment.JobVersion === job.Version) {
      return ofJob("failed", job, () => `Deployment of version ${job.Version}: ${deployment.StatusDescription}`);
    }
    if (health !== "failing" && health !== "failed") return [];
    return ofJob(health, job, () => ["Nothing runs. ", <a href={`${jobPage(job)}/runs`}>Recorded runs</a>]);
  });
}

function blockedEvaluations(): Live<Evaluation[]> {
  const path = withQuery("/v1/evaluations", { namespace: namespace.value, status: "blocked" });
  return live<Evaluation[]>(path, { tables: ["evaluations"], denied: denied("read-job", namespace.value) });
}

function deploymentProgress(job: JobName, id: string, version: number, waits: boolean): Content {
  const path = withQuery(encoded`/v1/deployment/${id}`, { namespace: job.Namespace });
  const deployment = live<Deployment>(path, { tables: ["deployments"], denied: denied("read-job", job.Namespace) }).data;
  const groups = Object.values(deployment?.TaskGroups ?? {});
  const healthy = `${sum(groups, (each) => each.HealthyAllocs)} of ${sum(groups, (each) => each.DesiredTotal)} healthy. `;
  return [`Version ${version}: `, deployment && healthy, waits && <a href={jobPage(job)}>Its canaries need promotion.</a>];
}

function deployingJobs(jobs: JobStatus[]): Finding[] {
  return jobs.flatMap((job) => {
    const deployment = job.LatestDeployment;
    if (!deployment || jobHealth(job) !== "deploying") return [];
    const waits = deployment.RequiresPromotion && !deployment.AllAutoPromote;
    const status = deployment.Status === "paused" ? "paused" : "deploying";
    return ofJob(status, job, () => deploymentProgress(job, deployment.ID, deployment.JobVersion, waits));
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
        {findings.slice(0, shownFindings).map(({ status, subject, view }) => (
          <li><div><Badge status={status} /></div><strong>{subject}</strong><div>{view()}</div></li>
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
  const [allocations, evaluations] = [allocationsWhere(namespace.value, troubled, 500), blockedEvaluations()];
  const failing = failingJobs(jobs, (allocations.data ?? []).filter(allocationProblem));
  const blocked = (evaluations.data ?? []).map(jobOf).map((job) => ofJob("blocked", job, () => <Why groups={unplacedGroups(job)} />));
  const hosts = [...serverFindings(), ...nodeFindings(allNodes.data ?? [])];
  const isWell = failing.length + blocked.length + hosts.length === 0;
  const counts = [...groupBy(jobs, jobHealth)].sort().map(([health, each]) => `${each.length} ${health}`);
  return (
    <Page title="Overview" actions={jobs.length > 0 && <a href="/ui/jobs">{counted(jobs.length, "job")}: {counts.join(", ")}</a>}>
      {loaded(statuses, () => {
        if (jobs.length === 0) return <Empty>There are no jobs yet. <a href="/ui/jobs/run">Run your first job</a>.</Empty>;
        return isWell && loaded(allocations, () => loaded(evaluations, () => <Notice tone="good">Nothing is failing or blocked.</Notice>));
      })}
      {findingList("Failing", failing)}
      {findingList("Blocked", blocked)}
      {findingList("Nodes and servers", hosts)}
      {findingList("Deploying", deployingJobs(jobs))}
      <Section title="Capacity reserved">{loaded(allNodes, capacity)}</Section>
    </Page>
  );
}
