// A job's deployments: one with its allocations, failures and controls, and the history.
import { h } from "preact";
import { Action } from "../components/action";
import { AllocationLink, Badge, Content, loaded, Notice, Section, Time } from "../components/basics";
import { Cells } from "../components/cells";
import { eventTable, Moment } from "../components/events";
import { prose } from "../components/health";
import { Output } from "../components/log";
import { table } from "../components/table";
import { call, encoded, jobRoute, withQuery } from "../core/api";
import { counted, exactDuration, groupBy, shortID, sum } from "../core/format";
import { isBatch, isLive } from "../core/health";
import { Live, live } from "../core/live";
import { failingChecks, jobAllocations } from "../core/queries";
import { denied } from "../core/rights";
import { deploymentPage, jobPage, parameter, setParameters } from "../core/router";
import { AllocationStub, Deployment, Job, List } from "../core/types";
import { revertAction } from "./job-actions";
import { lastOutput } from "./last-output";
import { latestFailure } from "./runs";
import { jobVersions, returnOf } from "./versions";

interface Failure {
  AllocID: string;
  TaskGroup: string;
  NodeName: string;
  Reason: string;
  Output: string;
  OutputSource: string;
  Stdout?: string;
}

type GroupState = NonNullable<Deployment["TaskGroups"]>[string];

function isOver({ Status }: Deployment): boolean {
  return ["successful", "cancelled", "failed"].includes(Status);
}

function route(kind: string, { ID, Namespace }: Deployment): string {
  return withQuery(encoded`/v1/deployment/${kind}/${ID}`, { namespace: Namespace });
}

/** Newest first. */
function deployments(job: Job): Live<Deployment[]> {
  const all = live<List<Deployment>>(jobRoute(job, "/deployments"), { tables: ["deployments"] });
  return { ...all, data: all.data === undefined ? undefined : [...(all.data ?? [])].sort((left, right) => right.CreateTime - left.CreateTime) };
}

function controls(job: Job, deployment: Deployment): Content {
  const may = (verb: string): string | undefined => denied(["submit-job", `${verb}-deployment`], job.Namespace);
  const send = (verb: string, body: Record<string, unknown>) => (): Promise<unknown> =>
    call("POST", route(verb, deployment), { DeploymentID: deployment.ID, ...body });
  const waiting = Object.values(deployment.TaskGroups ?? {}).filter((group) => group.DesiredCanaries > 0 && !group.Promoted);
  const unready = waiting.some((group) => group.HealthyAllocs < group.DesiredCanaries) ? "Not all canaries are healthy yet." : undefined;
  const earlier = (jobVersions(job).data?.Versions ?? []).filter((each) => each.Version < deployment.JobVersion && !each.Stop);
  const target = earlier.find((each) => each.Stable) ?? earlier[0];
  const isPaused = deployment.Status === "paused";
  const turns: Record<string, Content> = {
    pending: <Action label="Start now" denied={may("pause")} question="Deploy in this region without waiting for the others?" run={send("pause", { Pause: false })} done="Started." />,
    blocked: <Action label="Unblock" denied={may("unblock")} question="Mark this deployment as successful, whatever becomes of the other regions?" run={send("unblock", {})} done="Unblocked." />,
  };
  return [
    deployment.Status !== "failed" && [
      waiting.length > 0 && <Action label="Promote canaries" tone="primary" denied={may("promote") ?? unready} run={send("promote", { All: true })} done="Promoted." />,
      turns[deployment.Status] ?? <Action label={isPaused ? "Resume" : "Pause"} denied={may("pause")} run={send("pause", { Pause: !isPaused })} />,
      <Action label="Fail" tone="danger" denied={may("fail")} question="End this deployment as failed? With auto_revert the job returns to its last stable version." run={send("fail", {})} done="The deployment has failed." />,
    ],
    target && revertAction(job, target.Version),
  ];
}

/** What has gone wrong. Allocations that fail alike are told once. */
function failures(job: Job, deployment: Deployment): Content {
  const answer = live<List<Failure>>(route("failures", deployment), { tables: ["deployments", "allocations", "evaluations", "runs"] });
  const refusal = denied("read-logs", job.Namespace);
  const list = (all: List<Failure>): Content => [...groupBy(all ?? [], (each) => `${each.TaskGroup}\n${each.Reason}`).values()].map((alike) => {
    const { AllocID, TaskGroup, Reason, Output: output, OutputSource, Stdout } = alike.find((each) => each.Output) ?? alike[0];
    const places = alike.filter((each) => each.AllocID).map((each, at) => [at > 0 ? ", " : ", in ", <AllocationLink id={each.AllocID} />, ` on ${each.NodeName}`]);
    return (
      <div class="card failure">
        <strong>{prose(Reason)}</strong> <span class="muted">Group {TaskGroup}{places}.</span>
        {output && [<h3>{OutputSource === "check" ? "Output of the check" : `End of ${OutputSource}`}</h3>, <Output text={output} />]}
        {Stdout && [<h3>End of stdout</h3>, <Output text={Stdout} />]}
        {["", "check"].includes(OutputSource) && !Stdout && lastOutput(job, AllocID)}
        {OutputSource === "stderr" && refusal && <p class="muted">Its stderr is not shown. {refusal}</p>}
      </div>
    );
  });
  // While it goes on, the job's health says what finds no place.
  return deployment.Status === "failed" ? loaded(answer, list, <span />) : list(answer.data?.filter((each) => each.AllocID) ?? null);
}

/** How a group is rolled out, in one line. */
function rules(job: Job, name: string, state: GroupState): string {
  const update = job.TaskGroups.find((group) => group.Name === name)?.Update;
  return [
    update && `${update.MaxParallel} at a time, each healthy for ${exactDuration(update.MinHealthyTime)} within ${exactDuration(update.HealthyDeadline)}`,
    state.DesiredCanaries > 0 && !state.Promoted && (state.AutoPromote ? "promotes by itself" : "waits for promotion"),
    state.AutoRevert && "reverts if it fails",
  ].filter(Boolean).join("; ");
}

function groupCells(job: Job, deployment: Deployment, own: AllocationStub[]): Content {
  const ids = new Set(own.map((each) => each.ID));
  const isCurrent = deployment.JobVersion === job.Version;
  const earlier = isCurrent ? (jobAllocations(job).data ?? []).filter((each) => !ids.has(each.ID) && isLive(each) && each.JobVersion !== job.Version) : [];
  const failing = failingChecks(job);
  return Object.entries(deployment.TaskGroups ?? {}).map(([name, state]) => {
    // A replacement takes the cell of the allocation that it replaces.
    const placed = own.filter((each) => each.TaskGroup === name && !ids.has(each.NextAllocation));
    const old = earlier.filter((each) => each.TaskGroup === name);
    const replaced = state.UnhealthyAllocs - placed.filter((each) => each.DeploymentStatus?.Healthy === false).length;
    const counts = [
      `${state.HealthyAllocs} of ${state.DesiredTotal} ${isOver(deployment) ? "became " : ""}healthy`,
      state.PreparingAllocs && `${state.PreparingAllocs} being prepared`,
      state.UnhealthyAllocs > 0 && `${state.UnhealthyAllocs} unhealthy${placed.length > 0 && replaced > 0 ? ` (${replaced} no longer shown)` : ""}`,
      state.DesiredCanaries > 0 && `${counted(state.DesiredCanaries, "canary", "canaries")}${state.Promoted ? " promoted" : ""}`,
    ];
    // Healthy canaries may wait for their promotion for any time.
    const hasDeadline = deployment.Status === "running" && state.HealthyAllocs < ((!state.Promoted && state.DesiredCanaries) || state.DesiredTotal);
    return (
      <div class="card rollout">
        <div class="caption">
          <strong>{name}</strong>
          <span>{counts.filter(Boolean).join(", ")}{hasDeadline && state.RequireProgressBy && ["; deadline ", <Time at={state.RequireProgressBy} />]}</span>
          {isCurrent && !isOver(deployment) && <span class="muted">{rules(job, name, state)}</span>}
        </div>
        {state.Preparation && <p class="muted">{state.Preparation}</p>}
        <Cells allocations={placed} failing={failing} areJudged={!isOver(deployment)} unplaced={isOver(deployment) ? 0 : Math.max(state.DesiredTotal - placed.length, 0)} />
        {old.length > 0 && [<h3>{counted(old.length, "allocation")} of earlier versions</h3>, <Cells allocations={old} failing={failing} />]}
      </div>
    );
  });
}

function deploymentView(job: Job, deployment: Deployment): Content {
  const allocations = live<List<AllocationStub>>(route("allocations", deployment), { tables: ["allocations"] });
  const showsEvents = parameter("events") !== "";
  const hasControls = deployment.JobVersion === job.Version && !["successful", "cancelled"].includes(deployment.Status);
  return (
    <Section key={deployment.ID} title={`Deployment of version ${deployment.JobVersion}`} actions={hasControls && controls(job, deployment)}>
      <p><Badge status={deployment.Status === "running" ? "deploying" : deployment.Status} /> {deployment.StatusDescription}</p>
      <div>{deployment.Status !== "successful" && failures(job, deployment)}</div>
      {loaded(allocations, (own) => [
        groupCells(job, deployment, own ?? []),
        own && own.length > 0 && [
          <p><button type="button" aria-expanded={String(showsEvents)} onClick={() => setParameters({ events: showsEvents ? "" : "shown" })}>{showsEvents ? "Hide" : "Show"} events</button></p>,
          showsEvents && eventTable(own),
        ],
      ])}
    </Section>
  );
}

/** The version that the present one is the rollback of. Its deployment is collected long before the versions are. */
function rollback(job: Job, all: Deployment[]): Content {
  const deployment = all.find((each) => each.Status === "failed" && each.JobVersion === job.Version - 1 && each.RollbackVersion !== undefined);
  const versions = jobVersions(job).data?.Versions ?? [];
  const back = versions[0]?.Version === job.Version ? returnOf(versions[0], versions) : undefined;
  if (job.Stop || !(deployment || back?.isAutomatic)) return null;
  const links = [deployment && <a href={deploymentPage(job, deployment.ID)}>Its deployment</a>, <a href={`${jobPage(job)}/versions`}>Its changes</a>];
  return (
    <Section key="undone" title={`Version ${job.Version - 1} failed and was rolled back`} actions={<span class="links">{links}</span>}>
      <Notice tone="warning">What it changed is not part of the job now{back && `: version ${job.Version} is a copy of version ${back.origin.Version}`}.</Notice>
      <p class="muted">{deployment?.StatusDescription ?? "Its deployment was garbage collected."}</p>
      {deployment ? failures(job, deployment) : latestFailure(job, job.Version - 1, true)}
    </Section>
  );
}

/** The deployment that is going on or has failed, and the failure that the job's present version is the rollback of. */
export function currentDeployment(job: Job): Content {
  const all = isBatch(job) ? undefined : deployments(job).data;
  const latest = all?.[0]?.JobVersion === job.Version && !["successful", "cancelled"].includes(all[0].Status) ? all[0] : undefined;
  return all && [latest && deploymentView(job, latest), job.Version > 1 && rollback(job, all)];
}

export function deploymentsTab(job: Job): Content {
  const total = (each: Deployment, count: "HealthyAllocs" | "DesiredTotal"): number => sum(Object.values(each.TaskGroups ?? {}), (group) => group[count]);
  return loaded(deployments(job), (rows) => {
    const chosen = rows.find((each) => each.ID === parameter("deployment"));
    return [
      <div>{chosen ? deploymentView(job, chosen) : [rows[0] && ["successful", "cancelled"].includes(rows[0].Status) && deploymentView(job, rows[0]), currentDeployment(job)]}</div>,
      <Section title="All deployments">
        {table({
          rows,
          empty: "There are no deployments. Service and system jobs get one when they change.",
          columns: [
            ["ID", (each) => <a class="id" href={deploymentPage(job, each.ID)}>{shortID(each.ID)}</a>],
            ["Version", (each) => each.JobVersion],
            ["Status", (each) => <Badge status={each.Status} />],
            ["Healthy", (each) => `${total(each, "HealthyAllocs")} of ${total(each, "DesiredTotal")}`],
            ["Started", (each) => <Moment at={each.CreateTime} />, (each) => each.CreateTime],
            ["Description", (each) => each.StatusDescription],
          ],
        })}
      </Section>,
    ];
  });
}
