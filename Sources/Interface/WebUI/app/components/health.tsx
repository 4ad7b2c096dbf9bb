// A job's health, as the servers have judged it.
import { h } from "preact";
import { sentence } from "../core/format";
import { allocationPage } from "../core/router";
import { HealthCounts, JobHealth, JobStatus } from "../core/types";
import { Content } from "./basics";

/** A server before 0.3 sends no health; then the scheduler's status is all that is known. */
export function healthName(job: JobStatus): string {
  return job.Health?.Status.replace("scaled-to-zero", "scaled to 0") ?? job.Status;
}

/** What runs now against what should. Allocations that have ended are not in it. */
export function HealthBar({ counts: { Wanted, Running, Passing } }: { counts: HealthCounts }): JSX.Element {
  const width = (count: number): { width: string } => ({ width: `${(100 * count) / Math.max(Wanted, Running)}%` });
  if (Wanted === 0 && Running === 0) return <span class="muted">none wanted</span>;
  return (
    <div class="meter health">
      <div>{Running} of {Wanted} running{Running > 0 && `, ${Passing} passing`}</div>
      <div class="bar"><span class="good" style={width(Passing)} /><span class="warning" style={width(Running - Passing)} /></div>
    </div>
  );
}

/** The sort key of a health bar: the worst come first. */
export function passingShare(counts: HealthCounts | undefined): number {
  return counts?.Wanted ? counts.Passing / counts.Wanted : 2;
}

/** One of the servers' reasons, with the commands that it names as code. */
export function prose(reason: string): Content {
  return sentence(reason).split(/`([^`]+)`/).map((part, at) => (at % 2 === 0 ? part : <code>{part}</code>));
}

/** A reason in a table, cut to two lines. */
export function brief(reason: string | undefined): Content {
  return reason && <div class="brief" title={sentence(reason)}>{prose(reason)}</div>;
}

export function healthReason(health: JobHealth | undefined): Content {
  return health?.Reason && [prose(health.Reason), " ", health.AllocID && <a href={allocationPage(health.AllocID)}>Details</a>];
}
