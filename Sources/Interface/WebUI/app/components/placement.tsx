// Why allocations find no node, in sentences.
import { h } from "preact";
import { jobRoute } from "../core/api";
import { counted } from "../core/format";
import { live } from "../core/live";
import { denied } from "../core/rights";
import { Dictionary, JobName, List, PlacementMetric } from "../core/types";

interface Relaxation {
  Requirements: List<{ Text: string; Available: number }>;
  OpensNodes: number;
}

export interface UnplacedGroup {
  Name: string;
  Desired: number;
  Placed: number;
  Nodes: number;
  Relaxations: List<Relaxation>;
}

/** The answer of `job why`. */
export function unplacedGroups(job: JobName): UnplacedGroup[] {
  const options = { tables: ["jobs", "allocations", "nodes"], denied: denied("read-job", job.Namespace) };
  return live<{ Groups: UnplacedGroup[] }>(jobRoute(job, "/why"), options).data?.Groups ?? [];
}

function sentence({ Requirements, OpensNodes }: Relaxation): string {
  const texts = (Requirements ?? []).map(({ Text, Available }) => (Available < 0 ? Text : `${Text} (at most ${Available} free)`));
  if (texts.length === 0) return `${counted(OpensNodes, "node")} would take one now; the next evaluation places it.`;
  return `Without ${texts.join(" and ")}, ${counted(OpensNodes, "node")} would fit.`;
}

export function Why({ groups }: { groups: UnplacedGroup[] }): JSX.Element {
  return (
    <div>
      {groups.map((group) => {
        const reasons = (group.Relaxations ?? []).map(sentence);
        const fallback = group.Nodes === 0 ? "There are no nodes. Start an agent with -client." : "Every node has one already.";
        return (
          <div>
            Group <strong>{group.Name}</strong> has {group.Placed} of {group.Desired} placed. {reasons.join(" ") || fallback}
          </div>
        );
      })}
    </div>
  );
}

/** What an evaluation or a plan could not place. */
export function PlacementFailures({ failures }: { failures: Dictionary<PlacementMetric> }): JSX.Element {
  function lines(counts: Dictionary<number>, text: (name: string) => string): string[] {
    return Object.entries(counts ?? {}).map(([name, count]) => `${text(name)} on ${counted(count, "node")}.`);
  }
  return (
    <div>
      {Object.entries(failures ?? {}).map(([group, metric]) => (
        <div>
          Group <strong>{group}</strong> has no place for {counted(metric.CoalescedFailures + 1, "allocation")}.{" "}
          {[
            ...(metric.NodesEvaluated === 0 ? ["No eligible node is in its datacenters and node pool."] : []),
            ...lines(metric.ConstraintFiltered, (name) => `Constraint ${name} fails`),
            ...lines(metric.DimensionExhausted, (name) => `Resource “${name}” is exhausted`),
          ].join(" ")}
        </div>
      ))}
    </div>
  );
}
