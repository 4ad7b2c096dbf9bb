// A map of nodes and their allocations by size. Allocations are drawn on canvases, so ten thousand cost no elements.
import { Component, h } from "preact";
import { Badge, Content, Empty, JobLink, loaded, Page, Section } from "../components/basics";
import { Search } from "../components/inputs";
import { Pager } from "../components/table";
import { withQuery } from "../core/api";
import { counted, groupBy, mebibytes, megahertz, shortID, sum } from "../core/format";
import { nodeCapacity, nodeState } from "../core/health";
import { live } from "../core/live";
import { nodes, nodeUsage } from "../core/queries";
import { denied } from "../core/rights";
import { allocationPage, jobOf, navigate, nodePage, parameter, setParameters } from "../core/router";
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
  colours: Map<string, string>;
}

const nodesPerPage = 120;
const units: Record<Dimension, (value: number) => string> = { memory: mebibytes, cpu: megahertz };
const none: AllocationStub[] = [];

function sizeOf(allocation: AllocationStub, dimension: Dimension): number {
  return sum(Object.values(allocation.AllocatedResources?.Tasks ?? {}), (task) => (dimension === "cpu" ? task.Cpu.CpuShares : task.Memory.MemoryMB));
}

const jobKey = ({ JobID, Namespace }: AllocationStub): string => `${JobID}@${Namespace}`;
const colourOf = (allocation: AllocationStub, colours: Map<string, string>): string => colours.get(jobKey(allocation)) ?? "";

class NodeMap extends Component<Props, unknown> {
  componentDidMount(): void {
    this.paint();
  }

  componentDidUpdate(before: Props): void {
    if ((Object.keys(before) as (keyof Props)[]).some((key) => key !== ("children" as string) && before[key] !== this.props[key])) this.paint();
  }

  private paint(): void {
    const { allocations, capacity, used, dimension, search, colours } = this.props;
    const canvas = this.base as HTMLCanvasElement;
    [canvas.width, canvas.height] = [1200, 1];
    const context = canvas.getContext("2d");
    if (!context) return;
    const scale = canvas.width / Math.max(capacity, used, 1);
    let left = 0;
    for (const allocation of allocations) {
      const width = sizeOf(allocation, dimension) * scale;
      context.fillStyle = allocation.JobID.toLowerCase().includes(search) ? colourOf(allocation, colours) : "#8886";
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

interface Layout {
  byNode: Map<string, AllocationStub[]>;
  byJob: Map<string, AllocationStub[]>;
  colours: Map<string, string>;
}

const layouts = new WeakMap<AllocationStub[], Layout>();

/** The same objects for the same answer, so that maps are painted only when it is new. */
function layoutOf(allocations: AllocationStub[]): Layout {
  const known = layouts.get(allocations);
  if (known) return known;
  const byJob = new Map([...groupBy(allocations, jobKey)].sort(([left], [right]) => (left < right ? -1 : 1)));
  // Steps of the golden ratio keep neighbours far apart, and lightness parts like hues. Red is left out, because it would read as a failure.
  const colours = new Map([...byJob.keys()].map((job, at) => [job, `hsl(${30 + ((180 + at * 179) % 290)} 52% ${[54, 40, 68][at % 3]}%)`]));
  const layout = { byNode: groupBy([...byJob.values()].flat(), (each) => each.NodeID), byJob, colours };
  layouts.set(allocations, layout);
  return layout;
}

/** The jobs that reserve the most memory. */
function legend({ byJob, colours }: Layout): Content {
  const jobs = [...byJob.values()].map((own) => ({ first: own[0], size: sum(own, (each) => sizeOf(each, "memory")) }));
  return (
    <p class="legend">
      {jobs.sort((left, right) => right.size - left.size).slice(0, 12).map(({ first, size }) => (
        <span><i style={{ background: colourOf(first, colours) }} /><JobLink job={jobOf(first)} /> <span class="muted">{mebibytes(size)}</span></span>
      ))}
    </p>
  );
}

function map(all: NodeStub[], allocations: AllocationStub[], search: string): Content {
  if (all.length === 0) return <Empty>There are no nodes. Start an agent with -client.</Empty>;
  const [layout, usage] = [layoutOf(allocations), nodeUsage()];
  const placed = layout.byNode;
  const isNamed = (node: NodeStub): boolean => [node.Name, node.Datacenter, node.NodePool, node.NodeClass].some((name) => name.toLowerCase().includes(search));
  const matching = all
    .filter((node) => isNamed(node) || placed.get(node.ID)?.some((each) => each.JobID.toLowerCase().includes(search)))
    .sort((left, right) => left.Datacenter.localeCompare(right.Datacenter) || left.Name.localeCompare(right.Name, "en", { numeric: true }));
  if (matching.length === 0) return <Empty>No node, datacenter, pool, class or job has this name.</Empty>;
  const page = Number(parameter("page")) || 0;
  const reserved = (node: NodeStub, dimension: Dimension): number => usage.get(node.ID)?.[dimension === "cpu" ? "CPU" : "MemoryMB"] ?? 0;
  const share = (own: NodeStub[], dimension: Dimension): string =>
    `${units[dimension](sum(own, (node) => reserved(node, dimension)))} of ${units[dimension](sum(own, (node) => nodeCapacity(node)[dimension]))}`;
  function tile(node: NodeStub): JSX.Element {
    const held = usage.get(node.ID);
    const bar = (label: string, dimension: Dimension): Content => [
      <small><span>{label}</span> {held && `${share([node], dimension)} reserved`}</small>,
      <NodeMap allocations={placed.get(node.ID) ?? none} capacity={nodeCapacity(node)[dimension]} used={reserved(node, dimension)} dimension={dimension} search={isNamed(node) ? "" : search} colours={layout.colours} />,
    ];
    return (
      <div class="card" key={node.ID}>
        <div class="caption">
          <a href={nodePage(node.ID)}>{node.Name}</a>
          {nodeState(node) !== "ready" && <Badge status={nodeState(node)} />}
          <span class="muted">{[node.NodePool !== "default" && node.NodePool, node.NodeClass, held && counted(held.Allocations, "allocation")].filter(Boolean).join(" · ")}</span>
        </div>
        {bar("Memory", "memory")}
        {bar("CPU", "cpu")}
      </div>
    );
  }
  function totals(datacenter: string): Content {
    const ready = all.filter((node) => node.Datacenter === datacenter && node.Status === "ready");
    return usage.size > 0 && <span class="muted">{counted(ready.length, "node")} up, with {share(ready, "memory")} and {share(ready, "cpu")} reserved</span>;
  }
  const shown = matching.slice(page * nodesPerPage, (page + 1) * nodesPerPage);
  return [
    legend(layout),
    [...groupBy(shown, (node) => node.Datacenter)].map(([datacenter, own]) => <Section title={datacenter} actions={totals(datacenter)}><div class="maps">{own.map(tile)}</div></Section>),
    <Pager
      label={`Page ${page + 1}`}
      previous={page > 0 ? () => setParameters({ page: page - 1 }) : undefined}
      next={(page + 1) * nodesPerPage < matching.length ? () => setParameters({ page: page + 1 }) : undefined}
    />,
  ];
}

export function topologyPage(): JSX.Element {
  const filter = 'ClientStatus == "running" or ClientStatus == "pending" or ClientStatus == "unknown"';
  const allocations = live<AllocationStub[]>(withQuery("/v1/allocations", { namespace: namespace.value, resources: true, task_states: false, filter }), {
    tables: ["allocations"],
    denied: denied("read-job", namespace.value),
  });
  return (
    <Page title="Topology" actions={allocations.data && <span class="muted">{counted(allocations.data.length, "allocation")}</span>}>
      <div class="tools">
        <Search label="Find a node or job" value={parameter("search")} change={(value) => setParameters({ search: value, page: "" })} />
      </div>
      {loaded(nodes(), (all) => {
        const draw = (placed: AllocationStub[]): Content => map(all, placed, parameter("search").toLowerCase());
        return allocations.error?.status === 403 ? draw(none) : loaded(allocations, draw);
      })}
    </Page>
  );
}
