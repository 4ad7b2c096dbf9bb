// Charts of what an allocation or a task uses, against what it was given.
import { Component, h } from "preact";
import { bytes, mebibytes, megahertz, sum } from "../core/format";
import { live } from "../core/live";
import { clientRoute } from "../core/queries";
import { Allocation, AllocationUsage, DeviceStats } from "../core/types";
import type { Sample, TimeChart } from "../vendor/chart";
import { attempt } from "./action";
import { loaded } from "./basics";

interface Figure {
  label: string;
  value: number;
  limit: number;
  /** What the limit is called. */
  bound: string;
  unit: (value: number) => string;
}

const keptSamples = 150;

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
    this.chart.show(this.samples, figure.limit, figure.unit);
  }

  componentWillUnmount(): void {
    this.chart?.destroy();
  }

  render(): JSX.Element {
    const { label, value, limit, bound, unit } = this.props.figure;
    return (
      <figure class="card">
        <figcaption><strong>{label}</strong> <span class="muted">{unit(value)} of {unit(limit)} {bound}</span></figcaption>
        <div class="chart"><canvas role="img" aria-label={`${label} over time`} /></div>
      </figure>
    );
  }
}

function deviceFigures(group: DeviceStats): Figure[] {
  return Object.entries(group.InstanceStats ?? {}).flatMap(([id, { Summary, Stats }]) => {
    const name = `${group.Name} ${id.slice(0, 12)}`;
    const figures: Figure[] = [];
    const busy = Stats?.Attributes?.["GPU utilization"]?.IntNumeratorVal;
    if (typeof busy === "number") figures.push({ label: name, value: busy, limit: 100, bound: "", unit: (value) => `${value} %` });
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

export function Usage({ allocation, task }: { allocation: Allocation; task?: string }): JSX.Element {
  const stats = live<AllocationUsage>(clientRoute(allocation.ID, "stats"), { every: 2000 });
  const given = Object.entries(allocation.AllocatedResources?.Tasks ?? {})
    .filter(([name]) => task === undefined || name === task)
    .map(([, resources]) => resources);
  const cpu = sum(given, ({ Cpu }) => Cpu.CpuShares);
  const memory = sum(given, ({ Memory }) => Math.max(Memory.MemoryMB, Memory.MemoryMaxMB)) * 2 ** 20;
  function charts(reading: AllocationUsage): JSX.Element[] {
    const usage = (task === undefined ? reading : reading.Tasks?.[task])?.ResourceUsage;
    const figures: Figure[] = [
      { label: "CPU", value: usage?.CpuStats?.TotalTicks ?? 0, limit: cpu, bound: "reserved", unit: megahertz },
      { label: "Memory", value: usage?.MemoryStats?.Usage || usage?.MemoryStats?.RSS || 0, limit: memory, bound: "limit", unit: bytes },
      ...(usage?.DeviceStats ?? []).flatMap(deviceFigures),
    ];
    return figures.map((figure) => <UsageChart key={figure.label} figure={figure} reading={reading} />);
  }
  return <div class="cards charts">{loaded(stats, charts)}</div>;
}
