// A job's deployments: the live one with its controls, and the history.
import { h } from "preact";
import { Action } from "../components/action";
import { Badge, Content, loaded, Meter, Section, Time } from "../components/basics";
import { table } from "../components/table";
import { call, encoded, jobRoute, withQuery } from "../core/api";
import { shortID } from "../core/format";
import { live } from "../core/live";
import { denied } from "../core/rights";
import { Deployment, Job } from "../core/types";
import { revertAction } from "./job-actions";
import { jobVersions } from "./versions";

function controls(job: Job, deployment: Deployment): Content {
  const may = (verb: string): string | undefined => denied(["submit-job", `${verb}-deployment`], job.Namespace);
  const send = (verb: string, body: Record<string, unknown>) => (): Promise<unknown> =>
    call("POST", withQuery(encoded`/v1/deployment/${verb}/${deployment.ID}`, { namespace: job.Namespace }), { DeploymentID: deployment.ID, ...body });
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

/** The latest deployment, while it is going on or if it has failed. */
export function liveDeployment(job: Job): Content {
  const deployment = live<Deployment | null>(jobRoute(job, "/deployment"), { tables: ["deployments"] }).data;
  if (!deployment || deployment.JobVersion !== job.Version || ["successful", "cancelled"].includes(deployment.Status)) return null;
  return (
    <Section title={`Deployment of version ${deployment.JobVersion}`} actions={controls(job, deployment)}>
      <p><Badge status={deployment.Status === "running" ? "deploying" : deployment.Status} /> {deployment.StatusDescription}</p>
      {table({
        rows: Object.entries(deployment.TaskGroups ?? {}),
        empty: "It has no groups.",
        columns: [
          ["Group", ([name]) => name],
          ["Healthy", ([, group]) => <Meter used={group.HealthyAllocs} total={group.DesiredTotal} unit={String} isProgress />],
          ["Placed", ([, group]) => group.PlacedAllocs],
          ["Unhealthy", ([, group]) => group.UnhealthyAllocs],
          ["Canaries", ([, group]) => `${group.DesiredCanaries}${group.Promoted ? ", promoted" : ""}`],
          ["Deadline", ([, group]) => <Time at={group.RequireProgressBy} />],
        ],
      })}
    </Section>
  );
}

export function deploymentsTab(job: Job): Content {
  const deployments = live<Deployment[]>(jobRoute(job, "/deployments"), { tables: ["deployments"] });
  return [
    liveDeployment(job),
    loaded(deployments, (rows) => table({
      rows,
      empty: "There are no deployments. Service and system jobs get one when they change.",
      columns: [
        ["ID", (each) => <code>{shortID(each.ID)}</code>],
        ["Version", (each) => each.JobVersion],
        ["Status", (each) => <Badge status={each.Status} />],
        ["Started", (each) => <Time at={each.CreateTime} />],
        ["Description", (each) => each.StatusDescription],
      ],
    })),
  ];
}
