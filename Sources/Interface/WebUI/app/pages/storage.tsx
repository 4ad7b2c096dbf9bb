// CSI volumes and plugins, and host volumes.
import { h } from "preact";
import { AllocationTable } from "../components/allocations";
import { Badge, Content, Facts, loaded, notFound, Page, Section } from "../components/basics";
import { table } from "../components/table";
import { encoded, withQuery } from "../core/api";
import { bytes, epoch, relative, shortID } from "../core/format";
import { Live, live } from "../core/live";
import { nodes } from "../core/queries";
import { denied, within } from "../core/rights";
import { nodePage, splitName } from "../core/router";
import { namespace } from "../core/session";
import { AllocationStub, Dictionary, List } from "../core/types";

interface Volume {
  ID: string;
  Name: string;
  Namespace: string;
  PluginID: string;
  Allocations?: List<AllocationStub>;
}

interface CSIVolume extends Volume {
  ExternalID: string;
  AccessMode: string;
  Schedulable: boolean;
  CurrentReaders?: number;
  CurrentWriters?: number;
  Capacity?: number;
}

interface HostVolume extends Volume {
  NodeID: string;
  State: string;
  CapacityBytes: number;
  HostPath?: string;
  Backup?: object;
  Backups?: { Time: string; NodeID: string; ReplacedData: boolean }[];
  TransferProblem?: string;
}

interface Plugin {
  ID: string;
  Provider: string;
  ControllersHealthy: number;
  ControllersExpected: number;
  NodesHealthy: number;
  NodesExpected: number;
  Controllers?: Dictionary<PluginInstance>;
  Nodes?: Dictionary<PluginInstance>;
  Allocations?: List<AllocationStub>;
}

interface PluginInstance {
  Healthy: boolean;
  HealthDescription: string;
}

const trail: [string, string][] = [["Storage", "/ui/storage"]];

/** A volume's health follows from its plugin's nodes, and its users are allocations. */
function storage<T>(path: string, refusal: string | undefined): Live<T> {
  return live(path, { tables: [""], denied: refusal });
}

const csiState = (volume: CSIVolume): string => (volume.Schedulable ? "schedulable" : "unavailable");
const nodeName = (id: string): string => nodes().data?.find((node) => node.ID === id)?.Name ?? shortID(id);
const nodeLink = (id: string): Content => <a href={nodePage(id)}>{nodeName(id)}</a>;
const pluginLink = (id: string): Content => <a href={encoded`/ui/storage/plugins/${id}`}>{id}</a>;

/** Only a backup that would survive the loss of the volume's node counts. */
function lastBackup(volume: HostVolume): string {
  const backups = (volume.Backups ?? []).filter((backup) => !backup.ReplacedData);
  const last = backups.filter((backup) => backup.NodeID !== volume.NodeID).pop();
  return last ? relative(epoch(last.Time)) : backups.length > 0 ? "late: none on another node" : volume.Backup ? "none yet" : "";
}

function users(allocations: List<AllocationStub> | undefined): Content {
  return <Section title="Allocations"><AllocationTable allocations={allocations ?? []} context="node" /></Section>;
}

function csiVolumePage(path: string[]): JSX.Element {
  const [{ ID, Namespace }, rest] = splitName(path);
  if (rest.length > 0) return notFound();
  const found = storage<CSIVolume>(withQuery(encoded`/v1/volume/csi/${ID}`, { namespace: Namespace }), denied(["csi-read-volume", "csi-mount-volume", "read-job"], Namespace));
  return (
    <Page title={ID} trail={trail} status={found.data && csiState(found.data)}>
      {loaded(found, (volume) => [
        <Facts facts={[["Name", volume.Name], ["Namespace", Namespace], ["Plugin", pluginLink(volume.PluginID)], ["External ID", volume.ExternalID], ["Capacity", volume.Capacity ? bytes(volume.Capacity) : ""], ["Access mode", volume.AccessMode]]} />,
        users(volume.Allocations),
      ])}
    </Page>
  );
}

function hostVolumePage(path: string[]): JSX.Element {
  const [{ ID, Namespace }, rest] = splitName(path);
  if (rest.length > 0) return notFound();
  const found = storage<HostVolume>(withQuery(encoded`/v1/volume/host/${ID}`, { namespace: Namespace }), denied("host-volume-read", Namespace));
  return (
    <Page title={found.data?.Name ?? ID} trail={trail} status={found.data?.State}>
      {loaded(found, (volume) => [
        <Facts facts={[["ID", <code>{ID}</code>], ["Namespace", Namespace], ["Plugin", volume.PluginID], ["Node", nodeLink(volume.NodeID)], ["Path", volume.HostPath], ["Capacity", volume.CapacityBytes > 0 && bytes(volume.CapacityBytes)], ["Last backup", lastBackup(volume)], ["Backup problem", volume.TransferProblem]]} />,
        users(volume.Allocations),
      ])}
    </Page>
  );
}

function pluginPage(id: string): JSX.Element {
  const instances = (role: string, all: Plugin["Nodes"]): (PluginInstance & { role: string; node: string })[] =>
    Object.entries(all ?? {}).map(([node, instance]) => ({ role, node, ...instance }));
  return (
    <Page title={id} trail={trail}>
      {loaded(storage<Plugin>(encoded`/v1/plugin/csi/${id}`, denied("plugin:read")), (plugin) => [
        <Facts facts={[["Provider", plugin.Provider]]} />,
        table({
          rows: [...instances("controller", plugin.Controllers), ...instances("node", plugin.Nodes)],
          empty: "No instance of this plugin runs. Check its job.",
          columns: [["Role", (each) => each.role], ["Node", (each) => nodeLink(each.node)], ["State", (each) => <Badge status={each.Healthy ? "healthy" : "unhealthy"} />], ["Description", (each) => each.HealthDescription]],
        }),
        users(plugin.Allocations),
      ])}
    </Page>
  );
}

export function storagePage([kind = "", ...path]: string[]): JSX.Element {
  if (!["", "plugins", "volumes"].includes(kind)) return notFound();
  if (kind === "plugins" && path.length > 0) return ["", "allocations"].includes(path.slice(1).join("/")) ? pluginPage(path[0]) : notFound();
  if (path[0] === "dynamic" && path.length > 1) return hostVolumePage(path.slice(1));
  if (path.length > 0) return csiVolumePage(path[0] === "csi" && path.length > 1 ? path.slice(1) : path);
  const space = namespace.value;
  const volumes = (type: string): string => withQuery("/v1/volumes", { type, namespace: space });
  const link = (type: string, volume: Volume, label: string): Content => <a href={encoded`/ui/storage/volumes/${type}/${volume.ID}@${volume.Namespace}`}>{label}</a>;
  return (
    <Page title="Storage">
      <Section title="Dynamic host volumes">
        {loaded(storage<HostVolume[]>(volumes("host"), denied("host-volume-read", space)), (rows) => table({
          rows,
          empty: `There are no dynamic host volumes${within(space)}. Those in a node's configuration are on that node's page.`,
          search: (volume) => `${volume.ID} ${volume.Name} ${volume.NodeID} ${nodeName(volume.NodeID)}`,
          columns: [
            ["Volume", (volume) => link("dynamic", volume, volume.Name), (volume) => volume.Name],
            ["Namespace", (volume) => volume.Namespace],
            ["State", (volume) => <Badge status={volume.State} />],
            ["Plugin", (volume) => volume.PluginID],
            ["Node", (volume) => nodeLink(volume.NodeID)],
            ["Capacity", (volume) => volume.CapacityBytes > 0 && bytes(volume.CapacityBytes), (volume) => volume.CapacityBytes],
            ["Last backup", lastBackup],
          ],
        }))}
      </Section>
      <Section title="CSI volumes">
        {loaded(storage<CSIVolume[]>(volumes("csi"), denied(["csi-list-volume", "csi-read-volume", "csi-mount-volume", "list-jobs"], space)), (rows) => table({
          rows,
          empty: [`There are no CSI volumes${within(space)}. Add one with `, <code>serai volume create &lt;file&gt;</code>, "."],
          search: (volume) => `${volume.ID} ${volume.Name} ${volume.PluginID}`,
          columns: [
            ["Volume", (volume) => link("csi", volume, volume.ID), (volume) => volume.ID],
            ["Namespace", (volume) => volume.Namespace],
            ["State", (volume) => <Badge status={csiState(volume)} />, csiState],
            ["Plugin", (volume) => pluginLink(volume.PluginID)],
            ["Writers", (volume) => volume.CurrentWriters],
            ["Readers", (volume) => volume.CurrentReaders],
          ],
        }))}
      </Section>
      <Section title="CSI plugins">
        {loaded(storage<Plugin[]>("/v1/plugins?type=csi", denied("plugin:list")), (rows) => table({
          rows,
          empty: ["There are no CSI plugins. A task with a ", <code>csi_plugin</code>, " block is one."],
          columns: [
            ["Plugin", (plugin) => pluginLink(plugin.ID)],
            ["Provider", (plugin) => plugin.Provider],
            ["Healthy controllers", (plugin) => `${plugin.ControllersHealthy} of ${plugin.ControllersExpected}`],
            ["Healthy nodes", (plugin) => `${plugin.NodesHealthy} of ${plugin.NodesExpected}`],
          ],
        }))}
      </Section>
    </Page>
  );
}
