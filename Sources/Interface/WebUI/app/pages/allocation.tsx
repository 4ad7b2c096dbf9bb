// One allocation, and one task of it.
import { h } from "preact";
import { Action } from "../components/action";
import { Reason } from "../components/allocations";
import { AllocationLink, Badge, Content, Empty, ExternalLink, Facts, loaded, Notice, Page, Section, Tabs, Time } from "../components/basics";
import { Select } from "../components/inputs";
import { LogView } from "../components/log";
import { table } from "../components/table";
import { Usage } from "../components/usage";
import { call, download, encoded, withQuery } from "../core/api";
import { hostAndPort, shortID } from "../core/format";
import { allocationProblem, taskProblem } from "../core/health";
import { Live, live } from "../core/live";
import { clientRoute } from "../core/queries";
import { denied } from "../core/rights";
import { allocationPage, jobOf, jobPage, nodePage, parameter, setParameters, taskPage } from "../core/router";
import { Allocation, Dictionary, TaskState } from "../core/types";
import { filesView } from "./files";
import { terminalView } from "./terminal";

interface Check {
  Check: string;
  Service: string;
  Status: string;
  Output: string;
}

function allocationRecord(id: string): Live<Allocation> {
  return live(encoded`/v1/allocation/${id}`, { tables: ["allocations"], denied: denied("read-job", "*") });
}

function events(tasks: [string, TaskState][]): Content {
  const rows = tasks.flatMap(([task, state]) => (state.Events ?? []).map((event) => ({ task, ...event })));
  return (
    <Section title="Events">
      {table({
        rows: rows.reverse().sort((left, right) => right.Time - left.Time),
        empty: "The node has reported nothing yet.",
        columns: [["Time", (each) => <Time at={each.Time} />], ["Task", (each) => each.task], ["Event", (each) => each.Type], ["Description", (each) => each.DisplayMessage]],
      })}
    </Section>
  );
}

function ports(allocation: Allocation): Content {
  const rows = allocation.AllocatedResources?.Shared.Ports ?? [];
  const link = (address: string): Content => <ExternalLink url={`http://${address}`} label={address} />;
  return rows.length > 0 && (
    <Section title="Ports">
      {table({
        rows,
        empty: "",
        columns: [["Label", (port) => port.Label], ["Address", (port) => link(hostAndPort(port.HostIP, port.Value))], ["Mapped to", (port) => port.To > 0 && port.To]],
      })}
    </Section>
  );
}

function checks(allocation: Allocation): Content {
  const rows = Object.values(live<Dictionary<Check>>(clientRoute(allocation.ID, "checks"), { every: 3000 }).data ?? {});
  return rows.length > 0 && (
    <Section title="Checks">
      {table({
        rows: rows.sort((left, right) => (left.Service + left.Check).localeCompare(right.Service + right.Check)),
        empty: "",
        columns: [["Service", (each) => each.Service], ["Check", (each) => each.Check], ["Status", (each) => <Badge status={each.Status} />], ["Output", (each) => each.Output.slice(0, 500)]],
      })}
    </Section>
  );
}

function stateOf(task: TaskState): string {
  return task.Failed ? "failed" : task.State;
}

function allocationOverview(allocation: Allocation): Content {
  const tasks = Object.entries(allocation.TaskStates ?? {});
  const isRunning = allocation.ClientStatus === "running";
  const related = (id: string): Content => id && <AllocationLink id={id} />;
  const page = (task: string): string => taskPage(allocation.ID, task);
  return [
    <Facts
      facts={[
        ["Group", allocation.TaskGroup], ["Version", allocation.Job.Version],
        ["Node", <a href={nodePage(allocation.NodeID)}>{allocation.NodeName}</a>], ["Created", <Time at={allocation.CreateTime} />],
        ["Desired", [allocation.DesiredStatus, allocation.DesiredDescription].filter(Boolean).join(": ")],
        ["Replaces", related(allocation.PreviousAllocation)], ["Replaced by", related(allocation.NextAllocation)],
        ["Preempted by", related(allocation.PreemptedByAllocation)],
      ]}
    />,
    allocationProblem(allocation) && <Notice tone="bad"><Reason allocation={allocation} /></Notice>,
    <div>{isRunning && <Usage allocation={allocation} />}</div>,
    <Section title="Tasks">
      {table({
        rows: tasks,
        empty: "The node has not taken up this allocation yet.",
        columns: [
          ["Task", ([name]) => <a href={page(name)}>{name}</a>],
          ["State", ([, task]) => <Badge status={stateOf(task)} />],
          ["Restarts", ([, task]) => task.Restarts],
          ["Started", ([, task]) => <Time at={task.StartedAt} />],
          ["", ([name]) => <span class="links"><a href={`${page(name)}/logs`}>Logs</a><a href={`${page(name)}/fs`}>Files</a><a href={`${page(name)}/exec`}>Terminal</a></span>],
        ],
      })}
    </Section>,
    ports(allocation),
    isRunning && checks(allocation),
    events(tasks),
  ];
}

function logsView(allocation: Allocation, task: string): Content {
  const refusal = denied(["read-logs", "read-fs"], allocation.Namespace);
  if (refusal) return <Notice tone="warning">{refusal}</Notice>;
  const type = parameter("type") || "stdout";
  const path = withQuery(encoded`/v1/client/fs/logs/${allocation.ID}`, { task, type, plain: true });
  const tools = [
    <Select label="Stream" value={type} options={["stdout", "stderr"]} change={(value) => setParameters({ type: value })} />,
    <Action label="Download" run={() => download(path, `${task}.${type}.log`)} />,
  ];
  return <LogView key={path} path={path} source="task" tools={tools} />;
}

function taskOverview(allocation: Allocation, name: string, state: TaskState): Content {
  const task = allocation.Job.TaskGroups.find((group) => group.Name === allocation.TaskGroup)?.Tasks.find((each) => each.Name === name);
  const problem = taskProblem(state);
  const text = (key: string): string => String(task?.Config?.[key] ?? "");
  return [
    <Facts facts={[["Driver", task?.Driver], ["Image", text("image")], ["Command", text("command")], ["Started", <Time at={state.StartedAt} />], ["Restarts", state.Restarts]]} />,
    problem && <Notice tone="bad">{problem}</Notice>,
    <div>{state.State === "running" && <Usage allocation={allocation} task={name} />}</div>,
    events([[name, state]]),
  ];
}

function lifecycleActions(allocation: Allocation, task?: string): Content {
  if (!["running", "pending"].includes(allocation.ClientStatus)) return null;
  const refusal = denied("alloc-lifecycle", allocation.Namespace);
  const subject = task === undefined ? "the running tasks" : `task ${task}`;
  const stop = withQuery(encoded`/v1/allocation/${allocation.ID}/stop`, { namespace: allocation.Namespace });
  return [
    <Action label="Signal" denied={refusal} question={`Send a signal to ${subject}.`} fields={[{ label: "Name", value: "SIGHUP", required: true }]} run={({ Name }) => call("POST", clientRoute(allocation.ID, "signal"), { Signal: Name, Task: task })} done="Sent." />,
    <Action label="Restart" denied={refusal} question={`Restart ${subject} in place?`} run={() => call("POST", clientRoute(allocation.ID, "restart"), { TaskName: task })} done="Restarting." />,
    task === undefined && <Action label="Stop" tone="danger" denied={refusal} question="Stop this allocation? The scheduler places a new one." run={() => call("POST", stop, {})} done="Stopping." />,
  ];
}

function trailOf(allocation: Allocation): [string, string][] {
  return [["Jobs", "/ui/jobs"], [allocation.JobID, jobPage(jobOf(allocation))]];
}

function taskDetailPage(allocation: Allocation, name: string, [tab = "", ...file]: string[]): JSX.Element {
  const state = allocation.TaskStates?.[name];
  const base = taskPage(allocation.ID, name);
  function content(state: TaskState): Content {
    if (tab === "logs") return logsView(allocation, name);
    if (tab === "fs") return filesView(allocation, `${base}/fs`, [name], file);
    return tab === "exec" ? terminalView(allocation, name) : taskOverview(allocation, name, state);
  }
  return (
    <Page title={name} trail={[...trailOf(allocation), [shortID(allocation.ID), allocationPage(allocation.ID)]]} status={state && stateOf(state)} actions={lifecycleActions(allocation, name)}>
      <Tabs base={base} tabs={[["Overview", ""], ["Logs", "logs"], ["Files", "fs"], ["Terminal", "exec"]]} current={tab} />
      {state ? content(state) : <Empty>The node has reported no task of this name.</Empty>}
    </Page>
  );
}

export function allocationDetailPage([id = "", ...rest]: string[]): JSX.Element {
  const record = allocationRecord(id);
  const allocation = record.data;
  const title = `Allocation ${shortID(id)}`;
  if (!allocation) return <Page title={title}>{loaded(record, () => null)}</Page>;
  const [tab = "", ...file] = rest;
  if (tab !== "" && tab !== "fs") return taskDetailPage(allocation, tab, file);
  const base = allocationPage(allocation.ID);
  return (
    <Page title={title} trail={trailOf(allocation)} status={allocation.ClientStatus} actions={lifecycleActions(allocation)}>
      <Tabs base={base} tabs={[["Overview", ""], ["Files", "fs"]]} current={tab} />
      {tab === "fs" ? filesView(allocation, `${base}/fs`, [], file) : allocationOverview(allocation)}
    </Page>
  );
}
