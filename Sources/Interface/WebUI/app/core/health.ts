// How an allocation or a node is doing, and why. A job's health comes from the servers.
import { AllocationStub, NodeStub, TaskEvent, TaskState } from "./types";

export function runsOnEveryNode(job: { Type: string }): boolean {
  return job.Type === "system" || job.Type === "sysbatch";
}

export function isBatch(job: { Type: string }): boolean {
  return job.Type === "batch" || job.Type === "sysbatch";
}

/** The name of a sidecar proxy's task, or the label of its port. */
export function isOfProxy(name: string): boolean {
  return name.startsWith("connect-proxy-");
}

/** It has not ended. */
export function isLive({ ClientStatus }: { ClientStatus: string }): boolean {
  return ["running", "pending", "unknown"].includes(ClientStatus);
}

/** A node that is out of reach has left its tasks as it last reported them, so those take their allocation's status. */
export function taskStatus({ ClientStatus }: { ClientStatus: string }, task: TaskState): string {
  if (task.Failed) return "failed";
  return task.State !== "dead" && ["lost", "unknown"].includes(ClientStatus) ? ClientStatus : task.State;
}

/** How a process ended. The status is negative if it is not known. */
export function exitText(status: number, signal: number): string {
  return signal > 0 ? `It was ended by signal ${signal}.` : status >= 0 ? `It exited with status ${status}.` : "It ended with an unknown status.";
}

/** An event's message, with an exit worded as in run records. */
export function eventText({ Type, Details, DisplayMessage }: TaskEvent): string {
  if (Type !== "Terminated" || !Details?.exit_code) return DisplayMessage;
  if (Details.oom_killed === "true") return `It ran out of memory${Details.exit_message?.replace(/^(OOM Killed)?:? ?(?=.)/, ": ") ?? ""}.`;
  return `${exitText(Number(Details.exit_code), Number(Details.signal))} ${Details.exit_message ?? ""}`.trim();
}

function isFault(event: TaskEvent): boolean {
  if (event.Type === "Terminated") return event.Details?.exit_code !== "0";
  return /fail|exceeded/i.test(event.Type) && event.Type !== "Sibling Task Failed";
}

/** Why a task has failed or is being restarted; undefined if it is well. */
export function taskProblem(state: TaskState): string | undefined {
  if (!state.Failed && state.State !== "pending") return undefined;
  const events = [...(state.Events ?? [])].reverse();
  const cause = events.find(isFault) ?? (state.Failed ? events[0] : undefined);
  if (!cause) return undefined;
  const restarts = state.Restarts > 0 ? ` (restarts: ${state.Restarts})` : "";
  const text = cause.Type === "Terminated" ? eventText(cause) : `${cause.Type}: ${cause.DisplayMessage}`;
  return text.replace(/\.?$/, () => `${restarts}.`);
}

export interface Problem {
  task?: string;
  text: string;
}

export function allocationProblem(allocation: AllocationStub): Problem | undefined {
  if (allocation.ClientStatus === "lost") return { text: `Its node ${allocation.NodeName} went down.` };
  if (allocation.ClientStatus === "unknown") return { text: `Its node ${allocation.NodeName} is disconnected.` };
  for (const [task, state] of Object.entries(allocation.TaskStates ?? {})) {
    const text = taskProblem(state);
    if (text) return { task, text };
  }
  return allocation.ClientStatus === "failed" ? { text: allocation.ClientDescription } : undefined;
}

/** Why its deployment gave up on an allocation that still runs. That is never revised, so it says nothing of the present. */
export function pastVerdict(allocation: AllocationStub): string | undefined {
  if (allocation.ClientStatus !== "running" || allocation.DeploymentStatus?.Healthy !== false) return undefined;
  const events = Object.values(allocation.TaskStates ?? {}).flatMap((state) => state.Events ?? []);
  const cause = events.find((event) => event.Type === "Alloc Unhealthy")?.DisplayMessage;
  return `Its deployment found it unhealthy${cause ? `: ${cause}` : ""}`;
}

export function nodeState(node: NodeStub): string {
  if (node.Status !== "ready") return node.Status;
  if (node.Drain) return "draining";
  return node.SchedulingEligibility === "eligible" ? "ready" : "ineligible";
}

export interface Amounts {
  cpu: number;
  memory: number;
  disk: number;
}

/** What a node offers to allocations, in MHz and MiB. */
export function nodeCapacity({ NodeResources: all, ReservedResources: reserved }: NodeStub): Amounts {
  return {
    cpu: (all?.Cpu.CpuShares ?? 0) - (reserved?.Cpu.CpuShares ?? 0),
    memory: (all?.Memory.MemoryMB ?? 0) - (reserved?.Memory.MemoryMB ?? 0),
    disk: (all?.Disk.DiskMB ?? 0) - (reserved?.Disk.DiskMB ?? 0),
  };
}
