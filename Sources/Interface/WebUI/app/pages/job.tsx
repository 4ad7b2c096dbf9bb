// One job.
import { h } from "preact";
import { AllocationTable, Reason, StateBar } from "../components/allocations";
import { Content, Empty, ExternalLink, Facts, JobLink, loaded, Notice, Page, Section, Tabs, Time } from "../components/basics";
import { unplacedGroups, Why } from "../components/placement";
import { keyValueTable, table } from "../components/table";
import { encoded, jobRoute, withQuery } from "../core/api";
import { groupBy, mebibytes, megahertz, sum } from "../core/format";
import { allocationProblem, jobHealth, runsOnEveryNode } from "../core/health";
import { Live, live } from "../core/live";
import { jobDefinition, jobStatuses } from "../core/queries";
import { jobPage, splitName } from "../core/router";
import { AllocationStub, Evaluation, Job, JobName, JobStatus } from "../core/types";
import { deploymentsTab, liveDeployment } from "./deployments";
import { evaluationTable } from "./evaluations";
import { isTemplate, jobActions, scaleAction } from "./job-actions";
import { jobList } from "./jobs";
import { jobRuns, latestFailure, runsTab } from "./runs";
import { servicesTab } from "./services";
import { definitionTab, versionsTab } from "./versions";

const trail: [string, string][] = [["Jobs", "/ui/jobs"]];

function allocations(job: Job): Live<AllocationStub[]> {
  return live(jobRoute(job, "/allocations"), { tables: ["allocations"] });
}

function problems(job: Job, status: JobStatus): Content {
  if (job.Stop) return null;
  const unplaced = unplacedGroups(job);
  const isWell = ["healthy", "complete"].includes(jobHealth(status));
  const current = (allocations(job).data ?? []).filter((each) => each.DesiredStatus === "run" && !each.NextAllocation);
  const troubled = isWell ? [] : current.filter(allocationProblem);
  return [
    unplaced.length > 0 && status.Status !== "dead" && <Notice tone="warning"><Why groups={unplaced} /></Notice>,
    troubled.length > 0 && (
      <Notice tone="bad">
        {troubled.slice(0, 3).map((each) => <div><Reason allocation={each} /></div>)}
        {troubled.length > 3 && <div>And {troubled.length - 3} more.</div>}
      </Notice>
    ),
  ];
}

function groups(job: Job, status: JobStatus): Content {
  const byGroup = groupBy(status.Allocs ?? [], (each) => each.Group);
  function byVersion(name: string): Content {
    const versions = [...groupBy(byGroup.get(name) ?? [], (each) => String(each.JobVersion))].sort(([a], [b]) => Number(b) - Number(a));
    return versions.length === 0 ? <span class="muted">none</span> : versions.slice(0, 4).map(([version, each]) => (
      <div class="version">
        <a href={withQuery(`${jobPage(job)}/allocations`, { version })}>v{version}</a>
        <StateBar allocations={each} />
      </div>
    ));
  }
  return table({
    rows: job.TaskGroups,
    empty: "It has no groups.",
    search: (group) => group.Name,
    columns: [
      ["Group", (group) => <a href={jobPage(job) + encoded`/${group.Name}`}>{group.Name}</a>],
      ["Count", (group) => (runsOnEveryNode(job) ? "every node" : group.Count)],
      ["Tasks", (group) => group.Tasks.map((task) => `${task.Name} (${task.Driver})`).join(", ")],
      ["Each reserves", ({ Tasks }) => `${megahertz(sum(Tasks, (task) => task.Resources.CPU))}, ${mebibytes(sum(Tasks, (task) => task.Resources.MemoryMB))}`],
      ["Allocations by version", (group) => byVersion(group.Name)],
      ["", (group) => scaleAction(job, group)],
    ],
  });
}

function allocationsTab(job: Job, group?: string): Content {
  return loaded(allocations(job), (all) => (
    <AllocationTable allocations={all.filter((each) => group === undefined || each.TaskGroup === group)} context="job" />
  ));
}

function overviewTab(job: Job, status: JobStatus | undefined): Content {
  const schedule = job.Periodic && `${job.Periodic.Spec || job.Periodic.Specs?.join(", ")} (${job.Periodic.TimeZone || "UTC"})`;
  return [
    <Facts
      facts={[
        ["Type", job.Type], ["Namespace", job.Namespace], ["Version", job.Version], ["Priority", job.Priority],
        ["Node pool", job.NodePool], ["Datacenters", job.Datacenters?.join(", ")], ["Schedule", schedule],
        ["Parent", job.ParentID && <JobLink job={{ ID: job.ParentID, Namespace: job.Namespace }} />],
        ["Submitted", <Time at={job.SubmitTime} />],
      ]}
    />,
    job.UI && <p class="links">{job.UI.Description} {job.UI.Links?.map((link) => <ExternalLink url={link.URL ?? link.Url ?? ""} label={link.Label} />)}</p>,
    latestFailure(job),
    isTemplate(job)
      ? <Section title="Launches">{jobList([], "Nothing was launched, or it was garbage collected. The Runs tab keeps how earlier launches ended.", job)}</Section>
      : status && [
        problems(job, status),
        liveDeployment(job),
        <Section title="Groups">{groups(job, status)}</Section>,
        <Section title="Allocations">{allocationsTab(job)}</Section>,
      ],
    Object.keys(job.Meta ?? {}).length > 0 && <Section title="Meta">{keyValueTable(job.Meta, "")}</Section>,
  ];
}

function tabContent(job: Job, status: JobStatus | undefined, tab: string): Content {
  switch (tab) {
    case "":
    case "dispatch":
      return overviewTab(job, status);
    case "allocations":
    case "clients":
      return allocationsTab(job);
    case "definition":
      return definitionTab(job);
    case "versions":
      return versionsTab(job);
    case "deployments":
      return deploymentsTab(job);
    case "runs":
      return runsTab(job);
    case "evaluations":
      return loaded(live<Evaluation[]>(jobRoute(job, "/evaluations"), { tables: ["evaluations"] }), evaluationTable);
    case "services":
      return servicesTab(job);
  }
  const group = job.TaskGroups.find((each) => each.Name === tab);
  if (!group) return <Empty>This job has no group {tab}.</Empty>;
  return <Section title={`Group ${group.Name}`} actions={scaleAction(job, group)}>{allocationsTab(job, group.Name)}</Section>;
}

function goneJob(name: JobName): Content {
  if (!jobRuns(name).data) {
    return <Empty>Namespace {name.Namespace} has no such job. It may have been purged. <a href="/ui/jobs">See all jobs</a>.</Empty>;
  }
  return [<Notice tone="quiet">This job was garbage collected. Its run records remain.</Notice>, runsTab(name)];
}

export function jobDetailPage(path: string[]): JSX.Element {
  const [name, [tab = ""]] = splitName(path);
  const definition = jobDefinition(name);
  const status = definition.error?.status === 403 ? undefined : jobStatuses([name], name.Namespace).data?.[0];
  function content(job: Job): Content {
    const names = isTemplate(job) ? ["Runs", "Versions", "Definition"] : ["Allocations", "Runs", "Deployments", "Versions", "Definition", "Evaluations", "Services"];
    const tabs = names.map((label): [string, string] => [label, label.toLowerCase()]);
    return [<Tabs base={jobPage(job)} tabs={[["Overview", ""], ...tabs]} current={tab} />, tabContent(job, status, tab)];
  }
  return (
    <Page title={name.ID} trail={trail} status={status && jobHealth(status)} actions={definition.data && jobActions(definition.data)}>
      {loaded(definition, content, definition.error?.status === 404 && goneJob(name))}
    </Page>
  );
}
