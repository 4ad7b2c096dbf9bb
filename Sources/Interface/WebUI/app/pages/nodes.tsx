// The list of nodes.
import { h } from "preact";
import { Badge, Content, loaded, Page } from "../components/basics";
import { Select } from "../components/inputs";
import { Column, table } from "../components/table";
import { bytes, megahertz } from "../core/format";
import { nodeCapacity, nodeState } from "../core/health";
import { hostStats, nodes, nodeUsage } from "../core/queries";
import { nodePage, parameter, setParameters } from "../core/router";
import { HostStats, NodeStub, NodeUsage } from "../core/types";

interface Load {
  /** Undefined while it is not known. */
  used?: number;
  reserved?: number;
  total: number;
  /** What allocations may reserve. */
  offered: number;
}

/** A selector's label, its item of the query, and a node's value. */
const filters: [string, string, (node: NodeStub) => string][] = [
  ["State", "state", nodeState],
  ["Datacenter", "dc", (node) => node.Datacenter],
  ["Pool", "nodePool", (node) => node.NodePool],
  ["Class", "class", (node) => node.NodeClass],
  ["Version", "version", (node) => node.SeraiVersion ?? ""],
];

/** What the machine uses as a bar, and below it what allocations have reserved. */
function loadCell({ used, reserved, total, offered }: Load, unit: (value: number) => string): Content {
  const text = (value?: number): string => (value === undefined ? "–" : unit(value));
  const bar = (value: number, whole: number, tone: string): JSX.Element => (
    <div class="bar"><span class={value > 0.9 * whole ? "warning" : tone} style={{ width: `${whole > 0 ? Math.min(value / whole, 1) * 100 : 0}%` }} /></div>
  );
  return (
    <div class="meter load">
      <div>{used === undefined ? <span class="muted">use not known</span> : [<span>{unit(used)} used</span>, " ", <span class="muted">of {unit(total)}</span>]}</div>
      {bar(used ?? 0, total, "busy")}
      {bar(reserved ?? 0, offered, "quiet")}
      <div class="muted"><span>{text(reserved)} reserved</span> <span>of {unit(offered)}</span></div>
    </div>
  );
}

function loadColumns(usage: Map<string, NodeUsage>, count: number): Column<NodeStub>[] {
  // Only the nodes of the shown page are asked, unless the table is sorted by use.
  function stats(node: NodeStub): HostStats | undefined {
    const answer = node.Status === "ready" ? hostStats(node.ID, Math.max(5000, count * 100)) : {};
    return answer.error ? undefined : answer.data;
  }
  const cpu = (node: NodeStub): Load => ({
    used: stats(node)?.CPUTicksConsumed, reserved: usage.get(node.ID)?.CPU, total: node.NodeResources?.Cpu.CpuShares ?? 0, offered: nodeCapacity(node).cpu,
  });
  function memory(node: NodeStub): Load {
    const [held, real] = [usage.get(node.ID), stats(node)?.Memory];
    const total = real?.Total ?? (node.NodeResources?.Memory.MemoryMB ?? 0) * 2 ** 20;
    return { used: real?.Used, reserved: held && held.MemoryMB * 2 ** 20, total, offered: nodeCapacity(node).memory * 2 ** 20 };
  }
  return [
    ["CPU", (node) => loadCell(cpu(node), megahertz), (node) => cpu(node).used ?? ""],
    ["Memory", (node) => loadCell(memory(node), bytes), (node) => memory(node).used ?? ""],
  ];
}

/** A selector is shown if it can tell nodes apart, or if it is in use. */
function selectors(all: NodeStub[]): Content {
  return filters.map(([label, name, valueOf]) => {
    const chosen = parameter(name);
    const values = new Set(all.map(valueOf));
    const options = [...new Set([...values, chosen])].filter(Boolean).sort();
    return (values.size > 1 || chosen !== "") && <Select label={label} value={chosen} options={[["", "Any"], ...options]} change={(value) => setParameters({ [name]: value })} />;
  });
}

export function nodesPage(): JSX.Element {
  const usage = nodeUsage();
  const matches = (node: NodeStub): boolean => filters.every(([, name, valueOf]) => [valueOf(node), ""].includes(parameter(name)));
  return (
    <Page title="Nodes">
      {loaded(nodes(), (all) => table({
        rows: all.filter(matches).sort((left, right) => left.Name.localeCompare(right.Name, "en", { numeric: true })),
        empty: all.length > 0 ? "No node matches these filters." : "There are no nodes. Start an agent with -client.",
        search: (node) => [node.ID, node.Name, node.Address, node.Datacenter, node.NodePool, node.NodeClass, node.SeraiVersion].join(" "),
        tools: selectors(all),
        columns: [
          ["Node", (node) => [<a href={nodePage(node.ID)}>{node.Name}</a>, <div class="muted">{node.Address}</div>]],
          ["State", (node) => <Badge status={nodeState(node)} />],
          ["Datacenter", (node) => node.Datacenter],
          ["Pool", (node) => node.NodePool],
          ["Version", (node) => node.SeraiVersion],
          ["Allocations", (node) => usage.get(node.ID)?.Allocations],
          ...loadColumns(usage, all.length),
        ],
      }))}
    </Page>
  );
}
