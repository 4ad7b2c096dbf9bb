// Charts of what a node, an allocation or a task uses, against what it has.
import { Component, h } from "preact";
import { bytes, mebibytes, megahertz, sum } from "../core/format";
import { Live, live } from "../core/live";
import { clientRoute } from "../core/queries";
import { Allocation, AllocationUsage, DeviceStats } from "../core/types";
import type { Sample, TimeChart } from "../vendor/chart";
import { attempt } from "./action";
import { loaded, Notice } from "./basics";

export interface Figure {
  label: string;
  value: number;
  limit: number;
  /** What the limit is called. */
  bound: string;
  /** A second line below the limit: what allocations have reserved. */
  reserved?: number;
  unit: (value: number) => string;
}

const keptSamples = 150;
const pressureLabels = { cpu: "Waiting for CPU", memory: "Waiting for memory", disk: "Waiting for disk", throttled: "Throttled" };
const percent = (value: number): string => `${Math.round(value)} %`;

class UsageChart extends Component<{ figure: Figure; reading: unknown }, unknown> {
  private samples: Sample[] = [];
  private reading: unknown;
  private chart?: TimeChart;

  componentDidMount(): void {
    void attempt(async () => {
      const { TimeChart } = await import("../vendor/chart");
      const canvas = this.base?.querySelector("canvas");
      if (canvas) this.chart = new TimeChart(canvas);
    });
  }

  componentDidUpdate(): void {
    const { figure, reading } = this.props;
    if (!this.chart || reading === this.reading) return;
    this.reading = reading;
    this.samples = [...this.samples.slice(1 - keptSamples), { time: Date.now(), value: figure.value }];
    this.chart.show(this.samples, figure.limit, figure.unit, figure.reserved);
  }

  componentWillUnmount(): void {
    this.chart?.destroy();
  }

  render(): JSX.Element {
    const { label, value, limit, bound, reserved, unit } = this.props.figure;
    return (
      <figure class="card">
        <figcaption><strong>{label}</strong> <span class="muted">{unit(value)} of {unit(limit)} {bound}</span>{reserved !== undefined && <span class="reserved">{unit(reserved)} reserved</span>}</figcaption>
        <div class="chart"><canvas role="img" aria-label={`${label} over time`} /></div>
      </figure>
    );
  }
}

/** Use over time. Each new answer of `stats`, a query with `every`, adds a point to each figure's chart. */
export function usageCharts<T>(stats: Live<T>, figures: (reading: T) => Figure[]): JSX.Element {
  const charts = (reading: T): JSX.Element[] => figures(reading).map((figure) => <UsageChart key={figure.label} figure={figure} reading={reading} />);
  return (
    <div>
      <div>{stats.data && stats.error && <Notice tone="warning">These figures are not current. {stats.error.message}</Notice>}</div>
      <div class="cards charts">{loaded(stats, charts)}</div>
    </div>
  );
}

export function deviceFigures(group: DeviceStats): Figure[] {
  return Object.entries(group.InstanceStats ?? {}).flatMap(([id, { Summary, Stats }]) => {
    const name = `${group.Name} ${id.slice(0, 12)}`;
    const figures: Figure[] = [];
    const busy = Stats?.Attributes?.["GPU utilization"]?.IntNumeratorVal;
    if (typeof busy === "number") figures.push({ label: name, value: busy, limit: 100, bound: "", unit: percent });
    if (Summary?.IntDenominatorVal) {
      const isMemory = Summary.Unit === "MiB";
      figures.push({
        label: isMemory ? `${name} memory` : name,
        value: Summary.IntNumeratorVal ?? 0,
        limit: Summary.IntDenominatorVal,
        bound: "",
        unit: isMemory ? mebibytes : (value) => `${value} ${Summary.Unit ?? ""}`,
      });
    }
    return figures;
  });
}

/** MHz and bytes of an allocation or a task; undefined until the node has measured them. */
export function amountsUsed(reading: AllocationUsage, task?: string): { cpu: number; memory: number } | undefined {
  const usage = (task === undefined ? reading : reading.Tasks?.[task])?.ResourceUsage;
  if (!usage || Object.keys(reading.Tasks ?? {}).length === 0) return undefined;
  return { cpu: usage.CpuStats?.TotalTicks ?? 0, memory: usage.MemoryStats?.Usage || usage.MemoryStats?.RSS || 0 };
}

export function Usage({ allocation, task }: { allocation: Allocation; task?: string }): JSX.Element {
  const stats = live<AllocationUsage>(clientRoute(allocation.ID, "stats"), { every: 2000 });
  const given = Object.entries(allocation.AllocatedResources?.Tasks ?? {})
    .filter(([name]) => task === undefined || name === task)
    .map(([, resources]) => resources);
  const cpu = sum(given, ({ Cpu }) => Cpu.CpuShares);
  const memory = sum(given, ({ Memory }) => Math.max(Memory.MemoryMB, Memory.MemoryMaxMB)) * 2 ** 20;
  return usageCharts(stats, (reading) => {
    const usage = (task === undefined ? reading : reading.Tasks?.[task])?.ResourceUsage;
    const used = amountsUsed(reading, task);
    return !used ? [] : [
      { label: "CPU", value: used.cpu, limit: cpu, bound: "reserved", unit: megahertz },
      { label: "Memory", value: used.memory, limit: memory, bound: "limit", unit: bytes },
      ...Object.entries(pressureLabels).flatMap(([cause, label]) => {
        const value = usage?.Pressure?.[cause]?.Percent;
        return value === undefined ? [] : [{ label, value, limit: 100, bound: "", unit: percent }];
      }),
      ...(usage?.DeviceStats ?? []).flatMap(deviceFigures),
    ];
  });
}
