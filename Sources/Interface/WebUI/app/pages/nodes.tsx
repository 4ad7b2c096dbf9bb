// The list of nodes, and one node.
import { h } from "preact";
import { Action, Values } from "../components/action";
import { AllocationTable } from "../components/allocations";
import { Badge, Content, Facts, loaded, Meter, Notice, Page, Section, Tabs, Time } from "../components/basics";
import { Select } from "../components/inputs";
import { keyValueTable, table } from "../components/table";
import { call, encoded, quoted } from "../core/api";
import { epoch, mebibytes, megahertz, shortID } from "../core/format";
import { nodeCapacity, nodeState } from "../core/health";
import { live } from "../core/live";
import { allocationsWhere, nodes, nodeUsage } from "../core/queries";
import { denied } from "../core/rights";
import { nodePage, parameter, setParameters } from "../core/router";
import { ClientNode } from "../core/types";

const deadlines: Record<string, number> = { "1 hour": 3600e9, "10 minutes": 600e9, "4 hours": 14_400e9, "None": 0, "Now (force)": -1 };

export function nodesPage(): JSX.Element {
  const usage = nodeUsage();
  const state = parameter("state");
  return (
    <Page title="Nodes">
      {loaded(nodes(), (all) => table({
        rows: all.filter((node) => !state || nodeState(node) === state).sort((left, right) => left.Name.localeCompare(right.Name)),
        empty: all.length > 0 ? "No node is in this state." : "There are no nodes. Start an agent with -client.",
        search: (node) => [node.ID, node.Name, node.Address, node.Datacenter, node.NodePool, node.NodeClass, node.Version].join(" "),
        tools: <Select label="State" value={state} options={[["", "Any state"], "ready", "draining", "ineligible", "disconnected", "down"]} change={(value) => setParameters({ state: value })} />,
        columns: [
          ["Node", (node) => <a href={nodePage(node.ID)}>{node.Name}</a>, (node) => node.Name],
          ["State", (node) => <Badge status={nodeState(node)} />, nodeState],
          ["Address", (node) => node.Address],
          ["Datacenter", (node) => node.Datacenter, (node) => node.Datacenter],
          ["Pool", (node) => node.NodePool, (node) => node.NodePool],
          ["Allocations", (node) => usage.get(node.ID)?.Allocations, (node) => usage.get(node.ID)?.Allocations ?? 0],
          ["CPU", (node) => <Meter used={usage.get(node.ID)?.CPU ?? 0} total={nodeCapacity(node).cpu} unit={megahertz} />],
          ["Memory", (node) => <Meter used={usage.get(node.ID)?.MemoryMB ?? 0} total={nodeCapacity(node).memory} unit={mebibytes} />],
        ],
      }))}
    </Page>
  );
}

function nodeActions(node: ClientNode): Content {
  const refusal = denied("node:write");
  const send = (verb: string, body: Record<string, unknown>): Promise<unknown> =>
    call("POST", encoded`/v1/node/${node.ID}/${verb}`, { NodeID: node.ID, ...body });
  if (node.Drain) {
    return <Action label="Stop draining" denied={refusal} question="Stop the drain and make the node eligible again?" run={() => send("drain", { DrainSpec: null, MarkEligible: true })} done="The drain is stopped." />;
  }
  const wanted = node.SchedulingEligibility === "eligible" ? "ineligible" : "eligible";
  const drain = (values: Values): Promise<unknown> =>
    send("drain", { DrainSpec: { Deadline: deadlines[values.Deadline], IgnoreSystemJobs: values["Keep system jobs"] !== "" } });
  return [
    <Action label={`Make ${wanted}`} denied={refusal} run={() => send("eligibility", { Eligibility: wanted })} done={`The node is ${wanted}.`} />,
    <Action
      label="Drain"
      tone="danger"
      denied={refusal}
      question={`Move all allocations off ${node.Name}? At the deadline the rest are stopped.`}
      fields={[{ label: "Deadline", options: Object.keys(deadlines) }, { label: "Keep system jobs", kind: "checkbox" }]}
      run={drain}
      done="The drain has begun."
    />,
  ];
}

function nodeOverview(node: ClientNode): Content {
  const [used, total] = [nodeUsage().get(node.ID), nodeCapacity(node)];
  const deadline = node.DrainStrategy?.ForceDeadline;
  return [
    <Facts
      facts={[
        ["ID", <code title={node.ID}>{shortID(node.ID)}</code>], ["Address", node.HTTPAddr], ["Datacenter", node.Datacenter],
        ["Pool", node.NodePool], ["Class", node.NodeClass], ["Version", node.Attributes?.["nomad.version"]], ["Eligibility", node.SchedulingEligibility],
      ]}
    />,
    node.Drain && <Notice tone="warning">This node is draining{epoch(deadline) > 0 ? ["; the deadline is ", <Time at={deadline} />] : " without a deadline"}.</Notice>,
    <div class="cards">
      <div class="card"><Meter label="CPU" used={used?.CPU ?? 0} total={total.cpu} unit={megahertz} /></div>
      <div class="card"><Meter label="Memory" used={used?.MemoryMB ?? 0} total={total.memory} unit={mebibytes} /></div>
      <div class="card"><Meter label="Disk" used={used?.DiskMB ?? 0} total={total.disk} unit={mebibytes} /></div>
    </div>,
    <Section title="Allocations">
      {loaded(allocationsWhere("*", `NodeID == ${quoted(node.ID)}`), (all) => <AllocationTable allocations={all} context="node" />)}
    </Section>,
    <Section title="Events">
      {table({
        rows: [...(node.Events ?? [])].reverse(),
        empty: "There are no events.",
        columns: [["Time", (event) => <Time at={event.Timestamp} />], ["Subsystem", (event) => event.Subsystem], ["Message", (event) => event.Message]],
      })}
    </Section>,
  ];
}

function hardware(node: ClientNode): Content {
  const health = (isHealthy: boolean): Content => <Badge status={isHealthy ? "healthy" : "unhealthy"} />;
  return [
    <Section title="Drivers">
      {table({
        rows: Object.entries(node.Drivers ?? {}),
        empty: "It has no drivers.",
        columns: [
          ["Driver", ([name]) => name],
          ["State", ([, driver]) => (driver.Detected ? health(driver.Healthy) : <Badge status="not detected" />)],
          ["Description", ([, driver]) => driver.HealthDescription],
        ],
      })}
    </Section>,
    <Section title="Devices">
      {table({
        rows: (node.NodeResources?.Devices ?? []).flatMap((group) => (group.Instances ?? []).map((device) => ({ group, ...device }))),
        empty: "No device plugin has found anything on this node.",
        columns: [
          ["Device", ({ group }) => `${group.Vendor}/${group.Type}/${group.Name}`],
          ["ID", (device) => <code>{device.ID}</code>],
          ["State", (device) => [health(device.Healthy), device.HealthDescription]],
        ],
      })}
    </Section>,
    <Section title="Host volumes">
      {table({
        rows: Object.entries(node.HostVolumes ?? {}),
        empty: "It has no host volumes.",
        columns: [["Name", ([name]) => name], ["Path", ([, volume]) => <code>{volume.Path}</code>], ["Access", ([, volume]) => (volume.ReadOnly ? "read-only" : "read-write")]],
      })}
    </Section>,
  ];
}

export function nodeDetailPage([id, tab = ""]: string[]): JSX.Element {
  const record = live<ClientNode>(encoded`/v1/node/${id}`, { tables: ["nodes"], denied: denied("node:read") });
  const found = record.data;
  function content(node: ClientNode): Content {
    if (tab === "drivers") return hardware(node);
    if (tab !== "attributes") return nodeOverview(node);
    return [
      <Section title="Attributes">{keyValueTable(node.Attributes, "It has no attributes.")}</Section>,
      <Section title="Meta">{keyValueTable(node.Meta, "It has no metadata. Add some with serai node meta apply.")}</Section>,
    ];
  }
  return (
    <Page title={found?.Name ?? shortID(id)} trail={[["Nodes", "/ui/clients"]]} status={found && nodeState(found)} actions={found && nodeActions(found)}>
      <Tabs base={nodePage(id)} tabs={[["Overview", ""], ["Drivers and devices", "drivers"], ["Attributes", "attributes"]]} current={tab} />
      {loaded(record, content)}
    </Page>
  );
}
