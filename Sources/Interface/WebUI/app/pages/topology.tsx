// A map of nodes and their allocations by size. Allocations are drawn on canvases, so ten thousand cost no elements.
import { Component, h } from "preact";
import { Badge, Content, Empty, loaded, Page, Section } from "../components/basics";
import { Search, Select } from "../components/inputs";
import { Pager } from "../components/table";
import { withQuery } from "../core/api";
import { counted, groupBy, mebibytes, megahertz, shortID, sum } from "../core/format";
import { nodeCapacity, nodeState } from "../core/health";
import { live } from "../core/live";
import { nodes, nodeUsage } from "../core/queries";
import { denied } from "../core/rights";
import { allocationPage, navigate, nodePage, parameter, setParameters } from "../core/router";
import { namespace } from "../core/session";
import { AllocationStub, NodeStub } from "../core/types";

type Dimension = "memory" | "cpu";

interface Props {
  allocations: AllocationStub[];
  capacity: number;
  /** Also by allocations that are not shown: those of other namespaces. */
  used: number;
  dimension: Dimension;
  search: string;
}

const nodesPerPage = 120;
const units: Record<Dimension, (value: number) => string> = { memory: mebibytes, cpu: megahertz };
const none: AllocationStub[] = [];

function sizeOf(allocation: AllocationStub, dimension: Dimension): number {
  return sum(Object.values(allocation.AllocatedResources?.Tasks ?? {}), (task) => (dimension === "cpu" ? task.Cpu.CpuShares : task.Memory.MemoryMB));
}

function colourOf(job: string): string {
  const hash = [...job].reduce((value, character) => (value * 31 + character.charCodeAt(0)) % 9973, 7);
  return `hsl(${(hash * 137.5) % 360} 52% 54%)`;
}

class NodeMap extends Component<Props, unknown> {
  componentDidMount(): void {
    this.paint();
  }

  componentDidUpdate(before: Props): void {
    if ((Object.keys(before) as (keyof Props)[]).some((key) => key !== ("children" as string) && before[key] !== this.props[key])) this.paint();
  }

  private paint(): void {
    const { allocations, capacity, used, dimension, search } = this.props;
    const canvas = this.base as HTMLCanvasElement;
    [canvas.width, canvas.height] = [1200, 1];
    const context = canvas.getContext("2d");
    if (!context) return;
    const scale = canvas.width / Math.max(capacity, used, 1);
    let left = 0;
    for (const allocation of allocations) {
      const width = sizeOf(allocation, dimension) * scale;
      context.fillStyle = allocation.JobID.toLowerCase().includes(search) ? colourOf(allocation.JobID) : "#8886";
      context.fillRect(left, 0, width > 6 ? width - 2 : width, 1);
      left += width;
    }
    context.fillStyle = "#8886";
    context.fillRect(left, 0, Math.max(used * scale - left, 0), 1);
  }

  private under(event: MouseEvent): AllocationStub | undefined {
    const { allocations, capacity, used, dimension } = this.props;
    let rest = (event.offsetX / (event.target as Element).clientWidth) * Math.max(capacity, used);
    return allocations.find((allocation) => (rest -= sizeOf(allocation, dimension)) < 0);
  }

  render({ allocations, dimension }: Props): JSX.Element {
    const describe = (event: MouseEvent): void => {
      const [found, canvas] = [this.under(event), event.target as HTMLElement];
      canvas.title = found ? `${found.Name} (${shortID(found.ID)}): ${units[dimension](sizeOf(found, dimension))}` : "";
      canvas.style.cursor = found ? "pointer" : "";
    };
    const open = (event: MouseEvent): void => {
      const found = this.under(event);
      if (found) navigate(allocationPage(found.ID));
    };
    return <canvas class="map" role="img" aria-label={counted(allocations.length, "allocation")} onMouseMove={describe} onClick={open} />;
  }
}

const grouped = new WeakMap<AllocationStub[], Map<string, AllocationStub[]>>();

/** The same arrays for the same answer, so that maps are painted only when it is new. */
function byNode(allocations: AllocationStub[]): Map<string, AllocationStub[]> {
  const groups = grouped.get(allocations) ?? groupBy([...allocations].sort((left, right) => (left.JobID < right.JobID ? -1 : 1)), (each) => each.NodeID);
  grouped.set(allocations, groups);
  return groups;
}

function legend(allocations: AllocationStub[], dimension: Dimension): Content {
  const jobs = [...groupBy(allocations, (each) => each.JobID)].map(([job, own]) => ({ job, size: sum(own, (each) => sizeOf(each, dimension)) }));
  return (
    <p class="legend">
      {jobs.sort((left, right) => right.size - left.size).slice(0, 12).map(({ job, size }) => (
        <span><i style={{ background: colourOf(job) }} />{job} <span class="muted">{units[dimension](size)}</span></span>
      ))}
    </p>
  );
}

function map(all: NodeStub[], allocations: AllocationStub[], dimension: Dimension, search: string): Content {
  if (all.length === 0) return <Empty>There are no nodes. Start an agent with -client.</Empty>;
  const [placed, usage] = [byNode(allocations), nodeUsage()];
  const matching = all
    .filter((node) => node.Name.toLowerCase().includes(search) || placed.get(node.ID)?.some((each) => each.JobID.toLowerCase().includes(search)))
    .sort((left, right) => left.Datacenter.localeCompare(right.Datacenter) || left.Name.localeCompare(right.Name, "en", { numeric: true }));
  if (matching.length === 0) return <Empty>No node or job has this name.</Empty>;
  const page = Number(parameter("page")) || 0;
  const largest = all.reduce((most, node) => Math.max(most, nodeCapacity(node)[dimension]), 1);
  function tile(node: NodeStub): JSX.Element {
    const capacity = nodeCapacity(node)[dimension];
    const used = usage.get(node.ID)?.[dimension === "cpu" ? "CPU" : "MemoryMB"] ?? 0;
    return (
      <div class="card" key={node.ID}>
        <div class="caption">
          <a href={nodePage(node.ID)}>{node.Name}</a>
          {nodeState(node) !== "ready" && <Badge status={nodeState(node)} />}
          <span class="muted">{usage.has(node.ID) && `${units[dimension](used)} of ${units[dimension](capacity)} reserved`}</span>
        </div>
        <div style={{ width: `${Math.max((100 * capacity) / largest, 5)}%` }}>
          <NodeMap allocations={placed.get(node.ID) ?? none} capacity={capacity} used={used} dimension={dimension} search={node.Name.toLowerCase().includes(search) ? "" : search} />
        </div>
      </div>
    );
  }
  const shown = matching.slice(page * nodesPerPage, (page + 1) * nodesPerPage);
  return [
    legend(allocations, dimension),
    [...groupBy(shown, (node) => node.Datacenter)].map(([datacenter, own]) => <Section title={datacenter}><div class="cards">{own.map(tile)}</div></Section>),
    <Pager
      label={`Page ${page + 1}`}
      previous={page > 0 ? () => setParameters({ page: page - 1 }) : undefined}
      next={(page + 1) * nodesPerPage < matching.length ? () => setParameters({ page: page + 1 }) : undefined}
    />,
  ];
}

export function topologyPage(): JSX.Element {
  const dimension: Dimension = parameter("by") === "cpu" ? "cpu" : "memory";
  const filter = 'ClientStatus == "running" or ClientStatus == "pending" or ClientStatus == "unknown"';
  const allocations = live<AllocationStub[]>(withQuery("/v1/allocations", { namespace: namespace.value, resources: true, task_states: false, filter }), {
    tables: ["allocations"],
    denied: denied("read-job", namespace.value),
  });
  return (
    <Page title="Topology" actions={allocations.data && <span class="muted">{counted(allocations.data.length, "allocation")}</span>}>
      <div class="tools">
        <Search label="Find a node or job" value={parameter("search")} change={(value) => setParameters({ search: value, page: "" })} />
        <Select label="Size by" value={dimension} options={[["memory", "Memory"], ["cpu", "CPU"]]} change={(value) => setParameters({ by: value })} />
      </div>
      {loaded(nodes(), (all) => {
        const draw = (placed: AllocationStub[]): Content => map(all, placed, dimension, parameter("search").toLowerCase());
        return allocations.error?.status === 403 ? draw(none) : loaded(allocations, draw);
      })}
    </Page>
  );
}
