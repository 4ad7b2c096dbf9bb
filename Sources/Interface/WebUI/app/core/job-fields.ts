// What the fields of a job's diff mean: which values are defaults, and what the units are.
import { exactDuration } from "./format";

const [second, minute, hour] = [1e9, 60e9, 3600e9];

type Defaults = Record<string, Record<string, string | number | boolean> | undefined>;

/** By block, the defaults other than zero, false and empty. One that is missing here is merely shown. */
const common: Defaults = {
  Job: { Namespace: "default", NodePool: "default", Priority: 50, Region: "global" },
  Task: { KillTimeout: 5 * second },
  Datacenters: { Datacenters: "*" },
  Update: { Stagger: 30 * second, MaxParallel: 1, HealthCheck: "checks", MinHealthyTime: 10 * second, HealthyDeadline: 5 * minute, ProgressDeadline: 10 * minute },
  Migrate: { MaxParallel: 1, HealthCheck: "checks", MinHealthyTime: 10 * second, HealthyDeadline: 5 * minute },
  RestartPolicy: { Attempts: 2, Interval: 30 * minute, Delay: 15 * second, Mode: "fail" },
  ReschedulePolicy: { Delay: 30 * second, DelayFunction: "exponential", MaxDelay: hour, Unlimited: true },
  EphemeralDisk: { SizeMB: 300 },
  LogConfig: { MaxFiles: 10, MaxFileSizeMB: 10 },
  Periodic: { Enabled: true, SpecType: "cron", TimeZone: "UTC" },
  Disconnect: { Replace: true, Reconcile: "best_score" },
  Scaling: { Enabled: true, Type: "horizontal" },
  Service: { AddressMode: "auto", Cluster: "default", OnUpdate: "require_healthy" },
  Check: { OnUpdate: "require_healthy" },
  CheckRestart: { Grace: second },
  Template: { ChangeMode: "restart", Splay: 5 * second, Perms: "0644", LeftDelim: "{{", RightDelim: "}}" },
  Artifact: { GetterMode: "any" },
  Vault: { Cluster: "default", Env: true, ChangeMode: "restart", ChangeSignal: "SIGHUP" },
  Consul: { Cluster: "default" },
  VolumeMount: { PropagationMode: "private" },
};
const ofBatches: Defaults = {
  RestartPolicy: { Attempts: 3, Interval: 24 * hour, Delay: 15 * second, Mode: "fail" },
  ReschedulePolicy: { Attempts: 1, Interval: 24 * hour, Delay: 5 * second, DelayFunction: "constant" },
};

/** Blocks that every job gets, whether it has written them or not. */
export const impliedBlocks: string[] = ["Update", "Migrate", "RestartPolicy", "ReschedulePolicy", "EphemeralDisk", "LogConfig", "Datacenters"];

/** Keys that the job's author has chosen have neither defaults nor units. */
function isFreeForm(block: string, name: string): boolean {
  return ["Config", "Meta", "Env", "Policy", "Header"].includes(block) || name.includes("[") || name === block;
}

export function isDefault(jobType: string, block: string, name: string, value: string): boolean {
  const known = ((jobType.endsWith("batch") && ofBatches[block]) || common[block])?.[name];
  if (known !== undefined) return value === String(known);
  return value === "" || (["0", "false"].includes(value) && !isFreeForm(block, name) && name !== "Count" && !/^[LR]Target$/.test(name));
}

const durations = /(Timeout|Deadline|Delay|Interval|Grace|After|Time|Duration|Disconnect|^Stagger|^Splay|^TTL)$/;

/** A field's name and value for people. Nothing is rounded, so values that differ look different. */
export function fieldText(block: string, name: string, value: string): [name: string, value: string] {
  if (isFreeForm(block, name)) return [name, JSON.stringify(value)];
  const label = name.replace(/MB$/, "");
  if (!/^-?\d+$/.test(value) || name === "Perms") return [label, value === "true" || value === "false" ? value : JSON.stringify(value)];
  const number = Number(value);
  if (number >= 0 && (durations.test(name) || block === "Wait")) return [label, exactDuration(number)];
  if (number >= 0 && label !== name) return [label, number > 0 && number % 1024 === 0 ? `${number / 1024} GiB` : `${number} MiB`];
  return [label, name === "CPU" ? `${number} MHz` : value];
}
