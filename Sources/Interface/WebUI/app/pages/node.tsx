// One node: what it uses and runs, its hardware and its log, and draining it.
import { h } from "preact";
import { Action, Values } from "../components/action";
import { AllocationTable } from "../components/allocations";
import { AllocationLink, Badge, Content, Empty, Facts, JobLink, loaded, notFound, Notice, Page, Section, Tabs, Time } from "../components/basics";
import { Moment } from "../components/events";
import { Copyable } from "../components/copy";
import { agentLog } from "../components/monitor";
import { keyValueTable, table } from "../components/table";
import { deviceFigures, usageCharts } from "../components/usage";
import { call, encoded, quoted, withQuery } from "../core/api";
import { bytes, counted, duration, epoch, mebibytes, megahertz, shortID } from "../core/format";
import { nodeCapacity, nodeState } from "../core/health";
import { live } from "../core/live";
import { allocationsWhere, failingChecksOnNode, hostStats, nodeUsage } from "../core/queries";
import { denied } from "../core/rights";
import { jobOf, nodePage } from "../core/router";
import { ClientNode, List } from "../core/types";

interface DrainPreview {
  Allocations: number;
  Stranded: List<{ AllocID: string; Namespace: string; JobID: string; Name: string; Reason: string }>;
  /** How many more are stranded, in namespaces that the token may not read. */
  Hidden: number;
}

const tabs: [string, string][] = [["Overview", ""], ["Logs", "monitor"], ["Drivers and devices", "drivers"], ["Attributes", "attributes"]];
const deadlines: Record<string, number> = { "1 hour": 3600e9, "10 minutes": 600e9, "4 hours": 14_400e9, "None": 0, "Now (force)": -1 };

function drainPreview(node: ClientNode, values: Values): Content {
  const query = { ignore_system: values["Keep system jobs"] !== "", no_deadline: deadlines[values.Deadline] === 0 };
  const preview = live<DrainPreview>(withQuery(encoded`/v1/node/${node.ID}/drain/preview`, query), { tables: ["nodes", "allocations", "jobs"] });
  return loaded(preview, ({ Allocations, Stranded, Hidden }) => {
    const count = (Stranded?.length ?? 0) + Hidden;
    const fate = query.ignore_system ? "None is left without a place." : "Those of system jobs are not moved. No other is left without a place.";
    if (count === 0) return <Notice tone="good">It stops {counted(Allocations, "allocation")} here. {fate}</Notice>;
    return [
      <Notice tone="warning">
        <strong>{counted(count, "allocation")} {count === 1 ? "has" : "have"} nowhere to go</strong>, and will not run again until a node can take {count === 1 ? "it" : "them"}.
        {Hidden > 0 && ` Your token may not read ${Hidden} of them.`}
      </Notice>,
      count > Hidden && table({
        rows: Stranded,
        empty: "",
        columns: [["Allocation", (each) => <AllocationLink id={each.AllocID} />], ["Job", (each) => <JobLink job={jobOf(each)} />], ["Why", (each) => each.Reason]],
      }),
    ];
  }, <Notice tone="warning">The servers cannot say what would be left without a place. {preview.error?.message}</Notice>);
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
      heading={`Drain ${node.Name}`}
      tone="danger"
      denied={refusal}
      question={`Move all allocations off ${node.Name}? At the deadline the rest are stopped.`}
      fields={[{ label: "Deadline", options: Object.keys(deadlines) }, { label: "Keep system jobs", kind: "checkbox" }]}
      isWide
      details={(values) => drainPreview(node, values)}
      run={drain}
      done="The drain has begun."
    />,
  ];
}

/** What the machine really uses, beside what its allocations have reserved. */
function load(node: ClientNode): Content {
  const held = nodeUsage().get(node.ID);
  const stats = node.Status === "ready" ? hostStats(node.ID, 2000) : undefined;
  if (stats && (stats.data || !stats.error)) {
    return usageCharts(stats, ({ CPUTicksConsumed, Memory, DeviceStats }) => [
      { label: "CPU", value: CPUTicksConsumed, limit: node.NodeResources?.Cpu.CpuShares ?? 0, bound: "in use", reserved: held?.CPU, unit: megahertz },
      { label: "Memory", value: Memory.Used, limit: Memory.Total, bound: "in use", reserved: held && held.MemoryMB * 2 ** 20, unit: bytes },
      ...(DeviceStats ?? []).flatMap(deviceFigures),
    ]);
  }
  return <p class="muted">Its real use is not known. {stats?.error?.message ?? `The node is ${node.Status}.`}</p>;
}

function nodeOverview(node: ClientNode): Content {
  const [held, stats] = [nodeUsage().get(node.ID), node.Status === "ready" ? hostStats(node.ID, 2000).data : undefined];
  const disk = stats?.AllocDirStats;
  const deadline = node.DrainStrategy?.ForceDeadline;
  return [
    <Facts
      facts={[
        ["ID", <Copyable text={node.ID} shown={shortID(node.ID)} what="node ID" />], ["Address", node.HTTPAddr], ["Datacenter", node.Datacenter],
        ["Pool", node.NodePool], ["Class", node.NodeClass], ["Serai version", node.Attributes?.["serai.version"]], ["Eligibility", node.SchedulingEligibility],
        ["Host up for", stats && duration(stats.Uptime * 1000)], ["Disk used", disk && `${bytes(disk.Used)} of ${bytes(disk.Size)}`],
        ["CPU reserved", held && `${megahertz(held.CPU)} of ${megahertz(nodeCapacity(node).cpu)}`],
        ["Memory reserved", held && `${mebibytes(held.MemoryMB)} of ${mebibytes(nodeCapacity(node).memory)}`],
        ["Disk reserved", held && `${mebibytes(held.DiskMB)} of ${mebibytes(nodeCapacity(node).disk)}`],
      ]}
    />,
    node.Drain && <Notice tone="warning">This node is draining{epoch(deadline) > 0 ? ["; the deadline is ", <Time at={deadline} />] : " without a deadline"}.</Notice>,
    <div>{load(node)}</div>,
    <Section title="Allocations">
      {loaded(allocationsWhere("*", `NodeID == ${quoted(node.ID)}`), (all) => <AllocationTable allocations={all} context="node" failing={failingChecksOnNode(node.ID)} />)}
    </Section>,
    <Section title="Events">
      {table({
        rows: [...(node.Events ?? [])].reverse(),
        empty: "There are no events.",
        columns: [["Time", (event) => <Moment at={event.Timestamp} />, (event) => epoch(event.Timestamp)], ["Subsystem", (event) => event.Subsystem], ["Message", (event) => event.Message]],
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
          ["Actions", (device) => deviceActions(node, device.ID, device.Healthy)],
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

function deviceActions(node: ClientNode, id: string, isHealthy: boolean): Content {
  const change = (action: string, Reason = ""): Promise<unknown> => call("POST", withQuery(encoded`/v1/client/device/${id}/${action}`, { node_id: node.ID }), { Reason });
  const refusal = denied("node:write");
  return [
    <Action label="Disable" denied={refusal} question="No task will start on this device. Running tasks continue." fields={[{ label: "Reason" }]} run={({ Reason }: Values) => change("disable", Reason)} done="Disabled." />,
    !isHealthy && <Action label="Enable" denied={refusal} question="This also ends a quarantine and forgets past errors, so repair the device first." run={() => change("enable")} done="Enabled." />,
  ];
}

function metaAction(node: ClientNode): JSX.Element {
  const set = ({ Key, Value }: Values): Promise<unknown> => call("POST", withQuery("/v1/client/metadata", { node_id: node.ID }), { Meta: { [Key]: Value || null } });
  const fields = [{ label: "Key", required: true, suggestions: Object.keys(node.Meta ?? {}) }, { label: "Value", hint: "Empty removes the key." }];
  return <Action label="Set metadata" denied={denied("node:write")} question="Jobs can constrain their placement by it." fields={fields} run={set} done="Set." />;
}

export function nodeDetailPage([id, tab = "", ...rest]: string[]): JSX.Element {
  if (rest.length > 0 || !tabs.some(([, path]) => path === tab)) return notFound();
  const record = live<ClientNode>(encoded`/v1/node/${id}`, { tables: ["nodes"], denied: denied("node:read") });
  const found = record.data;
  function content(node: ClientNode): Content {
    if (tab === "drivers") return hardware(node);
    if (tab === "monitor") return agentLog({ node_id: node.ID });
    if (tab !== "attributes") return nodeOverview(node);
    return [
      <Section title="Attributes">{keyValueTable(node.Attributes, "It has no attributes.")}</Section>,
      <Section title="Meta" actions={metaAction(node)}>{keyValueTable(node.Meta, "It has no metadata.")}</Section>,
    ];
  }
  return (
    <Page title={found?.Name ?? shortID(id)} trail={[["Nodes", "/ui/clients"]]} status={found && nodeState(found)} actions={found && nodeActions(found)}>
      {record.error?.status === 400 || record.error?.status === 404 ? <Empty>There is no such node. It may have been purged. <a href="/ui/clients">See all nodes</a>.</Empty> : [
        <Tabs base={nodePage(id)} tabs={tabs} current={tab} />,
        // The log needs another right than the node's record.
        tab === "monitor" && record.error?.status === 403 ? agentLog({ node_id: id }) : loaded(record, content),
      ]}
    </Page>
  );
}
