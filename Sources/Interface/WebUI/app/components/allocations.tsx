// Allocations in bulk: a bar of their states, a table, and what is wrong with one.
import { h } from "preact";
import { groupBy } from "../core/format";
import { allocationProblem } from "../core/health";
import { allocationPage, jobOf, nodePage, parameter, setParameters, taskPage } from "../core/router";
import { AllocationStub } from "../core/types";
import { AllocationLink, Badge, JobLink, Time, toneOf } from "./basics";
import { Select } from "./inputs";
import { Column, table } from "./table";

export const clientStatuses: string[] = ["running", "pending", "unknown", "failed", "lost", "complete"];

export function StateBar({ allocations }: { allocations: { ClientStatus: string }[] }): JSX.Element {
  const groups = groupBy(allocations, (each) => each.ClientStatus);
  const counts = clientStatuses.map((status) => ({ status, count: groups.get(status)?.length ?? 0 })).filter(({ count }) => count > 0);
  return (
    <div class="meter">
      <div class="muted">{counts.map(({ status, count }) => `${count} ${status}`).join(", ") || "none"}</div>
      <div class="bar">
        {counts.map(({ status, count }) => <span class={toneOf(status)} style={{ width: `${(100 * count) / allocations.length}%` }} />)}
      </div>
    </div>
  );
}

/** What is wrong with an allocation, with a link to where the details are. */
export function Reason({ allocation }: { allocation: AllocationStub }): JSX.Element | null {
  const problem = allocationProblem(allocation);
  if (!problem) return null;
  const { task, text } = problem;
  return (
    <span>
      {task !== undefined && <span>Task <strong>{task}</strong>: </span>}
      {text} <a href={task === undefined ? allocationPage(allocation.ID) : taskPage(allocation.ID, task) + "/logs?type=stderr"}>{task === undefined ? "Details" : "Logs"}</a>
    </span>
  );
}

/** `context` is what the page is about, and so needs no column. */
export function AllocationTable({ allocations, context }: { allocations: AllocationStub[]; context: "job" | "node" }): JSX.Element {
  const [status, version] = [parameter("status"), parameter("version")];
  const rows = allocations
    .filter((each) => (!status || each.ClientStatus === status) && (!version || String(each.JobVersion) === version))
    .sort((left, right) => right.CreateTime - left.CreateTime);
  const versions = [...new Set(allocations.map((each) => each.JobVersion ?? 0))].sort((a, b) => b - a);
  const ofJob: Column<AllocationStub>[] = [
    ["Version", (each) => each.JobVersion, (each) => each.JobVersion ?? 0],
    ["Node", (each) => <a href={nodePage(each.NodeID)}>{each.NodeName}</a>, (each) => each.NodeName],
  ];
  const ofNode: Column<AllocationStub>[] = [["Job", (each) => <JobLink job={jobOf(each)} />, (each) => each.JobID]];
  return table({
    rows,
    empty: allocations.length > 0 ? "No allocation matches these filters." : "There are no allocations.",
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
    ],
    columns: [
      ["ID", (each) => <AllocationLink id={each.ID} />],
      ["Group", (each) => each.TaskGroup + each.Name.slice(each.Name.lastIndexOf("[")), (each) => each.Name],
      ["Status", (each) => [<Badge status={each.ClientStatus} />, each.DeploymentStatus?.Canary && <Badge status="canary" />], (each) => each.ClientStatus],
      ...(context === "job" ? ofJob : ofNode),
      ["Created", (each) => <Time at={each.CreateTime} />, (each) => each.CreateTime],
      ["Note", (each) => (allocationProblem(each) ? <Reason allocation={each} /> : <span class="muted">{each.DesiredDescription}</span>)],
    ],
  });
}
