// Allocations in bulk: a table, and what is wrong with one.
import { h } from "preact";
import { allocationProblem, isLive, isOfProxy, pastVerdict } from "../core/health";
import { within } from "../core/rights";
import { allocationPage, jobOf, nodePage, parameter, setParameters, taskPage } from "../core/router";
import { AllocationStub } from "../core/types";
import { AllocationLink, Badge, Content, JobLink, Time } from "./basics";
import { CurrentUse, lastUse } from "./current-use";
import { aboutTask, brief } from "./health";
import { Select } from "./inputs";
import { Column, table } from "./table";

export const clientStatuses: string[] = ["running", "pending", "unknown", "failed", "lost", "complete"];

/** What is wrong with an allocation, with a link to where the details are. */
export function Reason({ allocation }: { allocation: AllocationStub }): JSX.Element | null {
  const problem = allocationProblem(allocation);
  if (!problem) return null;
  const { task, text } = problem;
  const address = task === undefined ? allocationPage(allocation.ID) : taskPage(allocation.ID, task) + "/logs?type=stderr";
  return (
    <span>
      {task === undefined ? text : aboutTask(task, text)} {address !== location.pathname && <a href={address}>{task === undefined ? "Details" : "Logs"}</a>}
    </span>
  );
}

function note(allocation: AllocationStub, failingCheck: string | undefined): Content {
  const [task, ...others] = Object.keys(allocation.TaskStates ?? {}).filter((name) => !isOfProxy(name));
  if (allocationProblem(allocation)) return <Reason allocation={allocation} />;
  if (failingCheck) return brief(failingCheck);
  if (pastVerdict(allocation)) return <div class="muted">{brief(pastVerdict(allocation))}</div>;
  if (allocation.DesiredDescription) return <span class="muted">{allocation.DesiredDescription}</span>;
  if (allocation.EndCause === "timed-out") return <span class="muted">{allocation.ClientDescription}</span>;
  return task !== undefined && others.length === 0 && <a href={`${taskPage(allocation.ID, task)}/logs`}>Logs</a>;
}

function useColumn(title: string, of: "cpu" | "memory"): Column<AllocationStub> {
  return [title, (each) => each.ClientStatus === "running" && <CurrentUse key={each.ID} allocation={each} of={of} />, (each) => lastUse(each, of)];
}

interface Props {
  allocations: AllocationStub[];
  /** What the page is about, and so needs no column. */
  context: "job" | "node";
  /** By allocation, the reason of a check that fails now. */
  failing?: Map<string, string>;
}

export function AllocationTable({ allocations, context, failing }: Props): JSX.Element {
  const failingCheck = (each: AllocationStub): string | undefined => (each.ClientStatus === "running" ? failing?.get(each.ID) : undefined);
  const badges = (each: AllocationStub): Content => (
    <span class="whole">
      <Badge status={each.ClientStatus} />
      {failingCheck(each) !== undefined && <Badge status="unhealthy" />}
      {each.DeploymentStatus?.Canary && <Badge status="canary" />}
    </span>
  );
  const [status, version, node] = ["status", "version", "node"].map(parameter);
  const nodes = new Map(allocations.map((each) => [each.NodeID, each.NodeName]));
  const rows = allocations
    .filter((each) => (!status || each.ClientStatus === status) && (!version || String(each.JobVersion) === version) && (!node || each.NodeID === node))
    .sort((left, right) => Number(isLive(right)) - Number(isLive(left)) || right.CreateTime - left.CreateTime || left.Name.localeCompare(right.Name, "en", { numeric: true }));
  const versions = [...new Set(allocations.map((each) => each.JobVersion ?? 0))].sort((a, b) => b - a);
  const ofJob: Column<AllocationStub>[] = [
    ["Version", (each) => each.JobVersion, (each) => each.JobVersion ?? 0],
    ["Node", (each) => <a class="name" href={nodePage(each.NodeID)}>{each.NodeName}</a>, (each) => each.NodeName],
  ];
  const ofNode: Column<AllocationStub>[] = [["Job", (each) => <JobLink job={jobOf(each)} />, (each) => each.JobID]];
  return table({
    rows,
    empty: allocations.length > 0 ? "No allocation matches these filters." : `There are no allocations${context === "node" ? within("*") : ""}.`,
    search: (each) => `${each.ID} ${each.Name} ${each.NodeName}`,
    tools: allocations.length > 1 && [
      <Select label="Status" value={status} options={[["", "Any status"], ...clientStatuses]} change={(value) => setParameters({ status: value })} />,
      context === "job" && (
        <Select
          label="Version"
          value={version}
          options={[["", "Any version"], ...versions.map((each): [string, string] => [String(each), `Version ${each}`])]}
          change={(value) => setParameters({ version: value })}
        />
      ),
      (node || nodes.size > 1) && (
        <Select label="Node" value={node} options={[["", "Any node"], ...[...nodes].sort((a, b) => a[1].localeCompare(b[1]))]} change={(value) => setParameters({ node: value })} />
      ),
    ],
    columns: [
      ["ID", (each) => <AllocationLink id={each.ID} />],
      ...(context === "node" ? ofNode : []),
      ["Group", (each) => each.TaskGroup + each.Name.slice(each.Name.lastIndexOf("[")), (each) => each.Name],
      ["Status", badges],
      ...(context === "job" ? ofJob : []),
      useColumn("CPU", "cpu"),
      useColumn("Memory", "memory"),
      ["Created", (each) => <Time at={each.CreateTime} />, (each) => each.CreateTime],
      ["Note", (each) => note(each, failingCheck(each)), (each) => allocationProblem(each)?.text ?? failingCheck(each) ?? each.DesiredDescription],
    ],
  });
}
