// A job's health, as the servers have judged it.
import { h } from "preact";
import { epoch, sentence } from "../core/format";
import { isBatch, runsOnEveryNode } from "../core/health";
import { allocationPage } from "../core/router";
import { HealthCounts, JobHealth, JobStatus, TaskGroup } from "../core/types";
import { Content } from "./basics";
import { Moment } from "./events";

/** Without a health, the scheduler's status is all that is known. */
export function healthName(job: JobStatus): string {
  return job.Health?.Status.replace("scaled-to-zero", "scaled to 0") ?? job.Status;
}

function bar(text: string, total: number, parts: [tone: string, count: number][]): JSX.Element {
  return (
    <div class="meter health">
      <div>{text}</div>
      <div class="bar">{parts.map(([tone, count]) => <span class={tone} style={{ width: `${(100 * count) / total}%` }} />)}</div>
    </div>
  );
}

/** The servers want only what has not completed, so the work that is done is added from the allocations. */
function batchBar(job: JobStatus, { Wanted, Running }: HealthCounts, group?: TaskGroup): Content {
  const own = (job.Allocs ?? []).filter((each) => each.JobVersion === job.Version && (!group || each.Group === group.Name));
  const count = (status: string): number => own.filter((each) => each.ClientStatus === status).length;
  // One that was stopped or replaced has the same status as one that counts.
  const complete = Math.min(count("complete"), runsOnEveryNode(job) ? Infinity : Math.max((group?.Count ?? job.GroupCountSum) - Wanted, 0));
  const failed = Math.min(count("failed"), Math.max(Wanted - Running - count("pending"), 0));
  const total = complete + Math.max(Wanted, Running);
  const text = [`${complete} of ${total} complete`, Running > 0 && `${Running} running`, failed > 0 && `${failed} failed`].filter(Boolean).join(", ");
  return total > 0 && bar(text, total, [["good", complete], ["busy", Running], ["bad", failed]]);
}

export function countsOf({ Health }: JobStatus, group?: TaskGroup): HealthCounts | undefined {
  return group ? Health?.Groups?.find((each) => each.Name === group.Name) : Health;
}

/** What runs now against what should, in a job or one of its groups. Allocations that were replaced are not in it. */
export function healthBar(job: JobStatus, group?: TaskGroup): Content {
  const counts = countsOf(job, group);
  if (!counts) return null;
  if (isBatch(job) && !job.Stop) return batchBar(job, counts, group);
  const { Wanted, Running, Passing } = counts;
  const text = `${Running} of ${Wanted} running${Running > 0 ? `, ${Passing} passing` : ""}`;
  return Wanted + Running > 0 && bar(text, Math.max(Wanted, Running), [["good", Passing], ["warning", Running - Passing]]);
}

/** The sort key of a health bar: the worst come first. */
export function passingShare(counts: HealthCounts | undefined): number {
  return counts?.Wanted ? counts.Passing / counts.Wanted : 2;
}

/** One of the servers' reasons, with the commands that it names as code and its times as the reader's own. */
export function prose(reason: string): Content {
  return sentence(reason).split(/(`[^`]+`|\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)/).map((part, at) => {
    if (at % 2 === 0) return part;
    if (part.startsWith("`")) return <code class="command">{part.slice(1, -1)}</code>;
    return epoch(part) > 0 ? <Moment at={part} /> : part;
  });
}

/** A sentence about a task, whose name takes the place of a leading "It". */
export function aboutTask(task: string, text: string): Content {
  return ["Task ", <strong>{task}</strong>, text.startsWith("It ") ? text.slice(2) : `: ${text}`];
}

/** A reason in a table, cut to two lines. */
export function brief(reason: string | undefined): Content {
  return reason && <div class="brief" title={sentence(reason)}>{prose(reason)}</div>;
}

export function healthReason(health: JobHealth | undefined): Content {
  return health?.Reason && [prose(health.Reason), " ", health.AllocID && <a href={allocationPage(health.AllocID)}>Details</a>];
}
