// How an allocation or a node is doing, and why. A job's health comes from the servers.
import { AllocationStub, NodeStub, TaskEvent, TaskState } from "./types";

export function runsOnEveryNode(job: { Type: string }): boolean {
  return job.Type === "system" || job.Type === "sysbatch";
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
  const text = cause.Type === "Terminated" ? cause.Details?.exit_message || cause.DisplayMessage : `${cause.Type}: ${cause.DisplayMessage}`;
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
  if (allocation.ClientStatus === "failed") return { text: allocation.ClientDescription };
  if (allocation.ClientStatus !== "running" || allocation.DeploymentStatus?.Healthy !== false) return undefined;
  const events = Object.values(allocation.TaskStates ?? {}).flatMap((state) => state.Events ?? []);
  return { text: events.find((event) => event.Type === "Alloc Unhealthy")?.DisplayMessage ?? "It did not become healthy." };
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
