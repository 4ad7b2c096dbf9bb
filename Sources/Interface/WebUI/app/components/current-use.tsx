// What an allocation uses now, in a table's cell.
//
// Each figure is one request to a node, and the browser has six connections for everything. So only cells that are on the
// screen are asked for, two at a time, and a node that does not answer is given up on soon and left alone for a while.
import { Component, h } from "preact";
import { messageOf, request } from "../core/api";
import { bytes, megahertz } from "../core/format";
import { outage } from "../core/live";
import { clientRoute } from "../core/queries";
import { AllocationStub, AllocationUsage } from "../core/types";
import { amountsUsed } from "./usage";

interface Reading {
  used?: { cpu: number; memory: number };
  error?: string;
  /** When to ask again. */
  due: number;
}

const [interval, patience, rest, parallelRequests] = [5000, 5000, 20_000, 2];
const readings = new Map<string, Reading>();
const cells = new Map<Element, CurrentUse>();
const onScreen = new Set<Element>();
let [asking, timer] = [0, 0];

const observer = new IntersectionObserver((entries) => {
  for (const { target, isIntersecting } of entries) {
    if (isIntersecting && cells.has(target)) onScreen.add(target);
    else onScreen.delete(target);
  }
  askWhatIsDue();
}, { rootMargin: "200px" });

function askWhatIsDue(): void {
  clearTimeout(timer);
  const mounted = new Set([...cells.values()].map(({ props }) => props.allocation.ID));
  for (const [id, { due }] of readings) if (!mounted.has(id) && due < Date.now()) readings.delete(id);
  if (onScreen.size === 0) return;
  timer = setTimeout(askWhatIsDue, 1000);
  if (document.hidden || outage) return;
  const due = ({ ID }: AllocationStub): number => readings.get(ID)?.due ?? 0;
  const shown = [...onScreen].flatMap((element) => cells.get(element)?.props.allocation ?? []);
  for (const allocation of shown.sort((left, right) => due(left) - due(right))) {
    if (asking < parallelRequests && due(allocation) <= Date.now()) void ask(allocation, shown);
  }
}

async function ask({ ID, NodeID }: AllocationStub, shown: AllocationStub[]): Promise<void> {
  const controller = new AbortController();
  const deadline = setTimeout(() => controller.abort(), patience);
  asking += 1;
  readings.set(ID, { ...readings.get(ID), due: Infinity });
  try {
    const usage: AllocationUsage = await (await request(clientRoute(ID, "stats"), { signal: controller.signal })).json();
    readings.set(ID, { used: amountsUsed(usage), due: Date.now() + interval });
  } catch (error) {
    const isSilent = controller.signal.aborted;
    const failure = { error: isSilent ? "Its node does not answer." : messageOf(error), due: Date.now() + rest };
    for (const each of shown) if (each.ID === ID || (isSilent && each.NodeID === NodeID)) readings.set(each.ID, failure);
  }
  asking -= 1;
  clearTimeout(deadline);
  // Not the whole page, which may hold thousands of allocations.
  for (const cell of cells.values()) cell.forceUpdate();
  askWhatIsDue();
}

export class CurrentUse extends Component<{ allocation: AllocationStub; of: "cpu" | "memory" }, unknown> {
  componentDidMount(): void {
    cells.set(this.base as Element, this);
    observer.observe(this.base as Element);
  }

  componentWillUnmount(): void {
    cells.delete(this.base as Element);
    onScreen.delete(this.base as Element);
    observer.unobserve(this.base as Element);
  }

  render(): JSX.Element {
    const { allocation, of } = this.props;
    const { used, error } = readings.get(allocation.ID) ?? {};
    return <span class={used ? "use" : "use muted"} title={error ?? ""}>{used ? (of === "cpu" ? megahertz : bytes)(used[of]) : error ? "unknown" : "…"}</span>;
  }
}

/** The sort key: the last figure that was seen. Rows that have not been on the screen have none. */
export function lastUse(allocation: AllocationStub, of: "cpu" | "memory"): number | "" {
  return (allocation.ClientStatus === "running" ? readings.get(allocation.ID)?.used?.[of] : undefined) ?? "";
}
