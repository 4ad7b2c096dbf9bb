// What can be done to a job.
import { h } from "preact";
import { Action, announce, FormField, Values } from "../components/action";
import { Content } from "../components/basics";
import { call, encoded, jobRoute, sleep, withQuery } from "../core/api";
import { counted, shortID, toBase64 } from "../core/format";
import { runsOnEveryNode } from "../core/health";
import { clientRoute } from "../core/queries";
import { denied } from "../core/rights";
import { jobPage, navigate } from "../core/router";
import { Allocation, AllocationStub, Job, Submission, TaskGroup } from "../core/types";

export function isTemplate(job: Job): boolean {
  return job.Periodic !== null || (job.ParameterizedJob !== null && !job.Dispatched);
}

/** Sends a change of a job. The servers' warnings are shown with the result, because they may say that it does harm. */
async function change(route: string, body: unknown, done: string): Promise<void> {
  const { Warnings } = await call<{ Warnings?: string }>("POST", route, body);
  if (Warnings) announce(`${done} Warning: ${Warnings}`, "warning");
  else announce(done);
}

async function start(job: Job): Promise<void> {
  const source = jobRoute(job, "/submission", { version: job.Version });
  const submission = await call<Submission>("GET", source).catch(() => undefined);
  await call("POST", jobRoute(job), { Job: { ...job, Stop: false }, Submission: submission, EnforceIndex: true, JobModifyIndex: job.JobModifyIndex });
}

/** Waits for the servers' verdict on a restarted allocation, and throws its cause unless it is available. */
async function awaitAvailable(job: Job, id: string): Promise<void> {
  // A verdict also changes with the time, which no blocking query covers.
  for (; ; await sleep(300)) {
    const verdict = await call<{ Outcome: string; Reason: string }>("GET", jobRoute(job, "/verdict", { allocation: id }));
    if (verdict.Outcome === "succeeded") return;
    if (verdict.Outcome !== "pending") throw new Error(`Allocation ${shortID(id)} is not available after its restart: ${verdict.Reason}.`);
  }
}

/** Restarts one allocation's running tasks and waits until they run again. */
async function restartAllocation(before: AllocationStub): Promise<void> {
  const tasks = Object.entries(before.TaskStates ?? {}).filter(([, state]) => state.State === "running");
  await call("POST", clientRoute(before.ID, "restart"), {});
  for (const deadline = Date.now() + 300_000; Date.now() < deadline; await sleep(300)) {
    const now = await call<Allocation>("GET", withQuery(encoded`/v1/allocation/${before.ID}`, { namespace: before.Namespace }));
    if (now.ClientStatus === "complete") return;
    if (now.ClientStatus === "failed" || now.ClientStatus === "lost") break;
    if (tasks.every(([name, old]) => (now.TaskStates?.[name].Restarts ?? 0) > old.Restarts && now.TaskStates?.[name].State !== "pending")) return;
  }
  throw new Error(`Allocation ${shortID(before.ID)} did not come back, so the rest were not restarted.`);
}

async function restart(job: Job): Promise<string> {
  const all = await call<AllocationStub[]>("GET", jobRoute(job, "/allocations"));
  const running = all.filter((each) => each.ClientStatus === "running" && each.DesiredStatus === "run");
  for (const [at, allocation] of running.entries()) {
    announce(`Restarting ${at + 1} of ${running.length}…`, "busy");
    await restartAllocation(allocation);
    await awaitAvailable(job, allocation.ID);
  }
  // An early one may have crashed since.
  for (const allocation of running) await awaitAvailable(job, allocation.ID);
  return `Restarted ${counted(running.length, "allocation")}.`;
}

function dispatchAction(job: Job, { Payload, MetaRequired, MetaOptional }: NonNullable<Job["ParameterizedJob"]>): JSX.Element {
  const keys = [...(MetaRequired ?? []), ...(MetaOptional ?? [])];
  const fields: FormField[] = keys.map((key) => ({ label: `meta.${key}`, required: MetaRequired?.includes(key), value: job.Meta?.[key] }));
  if (Payload !== "forbidden") fields.push({ label: "Payload", kind: "lines", required: Payload === "required" });
  async function dispatch(values: Values): Promise<void> {
    const meta = Object.fromEntries(keys.map((key) => [key, values[`meta.${key}`]]).filter(([, value]) => value !== ""));
    const body = { JobID: job.ID, Meta: meta, Payload: values.Payload ? toBase64(values.Payload) : undefined };
    const answer = await call<{ DispatchedJobID: string }>("POST", jobRoute(job, "/dispatch"), body);
    navigate(jobPage({ ID: answer.DispatchedJobID, Namespace: job.Namespace }));
  }
  return <Action label="Dispatch" tone="primary" denied={denied("dispatch-job", job.Namespace)} question={`Launch an instance of ${job.ID}.`} fields={fields} run={dispatch} done="Dispatched." />;
}

export function scaleAction(job: Job, group: TaskGroup): Content {
  const hint = group.Scaling ? `Its scaling policy allows ${group.Scaling.Min} to ${group.Scaling.Max}.` : undefined;
  return !runsOnEveryNode(job) && !job.Stop && (
    <Action
      label="Scale"
      denied={denied(["scale-job", "submit-job"], job.Namespace)}
      question={`How many allocations should group ${group.Name} have? Those that go give up sticky disks that are not required.`}
      fields={[{ label: "Count", kind: "number", value: String(group.Count), required: true, hint }]}
      run={({ Count }) => change(jobRoute(job, "/scale"), { Count: Number(Count), Target: { Group: group.Name }, Message: "Scaled in the web UI" }, "Scaled.")}
    />
  );
}

export function revertAction(job: Job, version: number): JSX.Element {
  return (
    <Action
      label={`Revert to version ${version}`}
      denied={denied(["submit-job", "revert-job"], job.Namespace)}
      question={`Run version ${version} of ${job.ID} again, as a new version?`}
      run={() => change(jobRoute(job, "/revert"), { JobID: job.ID, JobVersion: version, EnforcePriorVersion: job.Version }, "Reverted.")}
    />
  );
}

export function jobActions(job: Job, isRunning: boolean): Content {
  const may = (...operations: string[]): string | undefined => denied(["submit-job", ...operations], job.Namespace);
  const submit = may("register-job");
  const edit = <Action label="Edit" denied={submit} run={async () => navigate(withQuery("/ui/jobs/run", { edit: `${job.ID}@${job.Namespace}` }))} />;
  const remove = (): Promise<void> => call("DELETE", jobRoute(job, "", { purge: true })).then(() => navigate("/ui/jobs"));
  const purge = <Action label="Purge" tone="danger" denied={may("purge-job")} question={`Delete ${job.ID} with its versions, run records, files and logs? This cannot be undone.`} run={remove} done="Purged." />;
  if (job.Stop) return [<Action label="Start" tone="primary" denied={submit} question={`Start ${job.ID} again?`} run={() => start(job)} done="Started." />, edit, purge];
  return [
    job.ParameterizedJob && !job.Dispatched && dispatchAction(job, job.ParameterizedJob),
    job.Periodic && !job.ParameterizedJob && (
      <Action label="Launch now" tone="primary" denied={may("dispatch-job", "force-periodic-job")} run={() => call("POST", jobRoute(job, "/periodic/force"), {})} done="Launched." />
    ),
    !job.ParentID && edit,
    isRunning && <Action label="Terminal" denied={denied("alloc-exec", job.Namespace)} run={async () => navigate(encoded`/ui/exec/${job.ID}@${job.Namespace}`)} />,
    isRunning && (
      <Action label="Restart" denied={denied("alloc-lifecycle", job.Namespace)} question="Restart the running tasks in place, one allocation at a time? Keep this tab open until it is done." run={() => restart(job)} />
    ),
    <Action label="Stop" tone="danger" denied={may("deregister-job", "purge-job")} question={`Stop ${job.ID} and all its allocations? They give up sticky disks that are not required.`} run={() => call("DELETE", jobRoute(job))} done="Stopped." />,
    job.Status === "dead" && purge,
    job.Multiregion && <Action label="Stop in all regions" tone="danger" denied={may("deregister-job", "purge-job")} question={`Stop ${job.ID} in each of its regions? Its allocations give up sticky disks that are not required.`} run={() => call("DELETE", jobRoute(job, "", { global: true }))} done="Stopped." />,
  ];
}
