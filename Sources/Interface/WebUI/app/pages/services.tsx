// The services that allocations have registered, with their health. A sidecar is shown as a part of its service.
import { h } from "preact";
import { AllocationLink, Badge, Content, ExternalLink, Facts, JobLink, loaded, notFound, Page, Section } from "../components/basics";
import { table } from "../components/table";
import { encoded, Query, withQuery } from "../core/api";
import { groupBy, hostAndPort, sentence } from "../core/format";
import { Live, live } from "../core/live";
import { denied, within } from "../core/rights";
import { nodePage, splitName } from "../core/router";
import { namespace, settings } from "../core/session";
import { JobName, List } from "../core/types";

interface Instance {
  AllocID: string;
  JobID: string;
  NodeID: string;
  NodeName: string;
  Address: string;
  Port: number;
  Tags: List<string>;
  Status: string;
  Reason: string;
}

interface Service {
  Namespace: string;
  Name: string;
  Provider: string;
  Tags: List<string>;
  Status: string;
  SidecarOf: string;
  Instances: List<Instance>;
}

/** An instance whose status and reason count its sidecar in: the mesh sends no calls past a failing sidecar. */
interface FoldedInstance extends Instance {
  service: Service;
  sidecar?: Instance;
}

interface FoldedService extends Service {
  instances: FoldedInstance[];
  passing: number;
}

/** From worst to best. */
const statuses = ["critical", "warning", "unknown", "pending", "passing"];
const rank = ({ Status }: { Status: string }): number => statuses.indexOf(Status);

function services(space: string, query: Query = {}): Live<Service[]> {
  const tables = ["services", "catalog", "allocations", "nodes"];
  return live(withQuery("/v1/services/health", { namespace: space, ...query }), { tables, denied: denied("read-job", space) });
}

function withSidecars(service: Service, sidecars: Service | undefined): FoldedService {
  const byAllocation = new Map((sidecars?.Instances ?? []).map((each) => [each.AllocID, each]));
  const instances = (service.Instances ?? []).map((own): FoldedInstance => {
    const sidecar = byAllocation.get(own.AllocID);
    const worse = sidecar && rank(sidecar) < rank(own) ? { Status: sidecar.Status, Reason: sidecar.Reason && `sidecar: ${sidecar.Reason}` } : {};
    return { ...own, ...worse, service, sidecar };
  });
  const passing = instances.filter((each) => each.Status === "passing").length;
  const worst = statuses.find((status) => instances.some((each) => each.Status === status));
  const isServed = instances.some((each) => ["passing", "warning"].includes(each.Status));
  const Status = !sidecars || !worst ? service.Status : isServed && worst !== "passing" ? "warning" : worst;
  return { ...service, Status, instances, passing };
}

function folded(all: Service[]): FoldedService[] {
  return [...groupBy(all, (each) => `${each.Namespace} ${each.Provider} ${each.SidecarOf || each.Name}`).values()].map((group) => {
    const own = group.find((each) => !each.SidecarOf);
    return own ? withSidecars(own, group.find((each) => each.SidecarOf)) : withSidecars(group[0], undefined);
  });
}

const tagList = (tags: List<string>): Content => tags?.map((tag) => <span class="tag">{tag}</span>);
const health = (status: string, reason?: string): Content => [<Badge status={status} />, reason && <div class="muted">{sentence(reason)}</div>];
const counts = ({ passing, instances }: FoldedService): string => `${passing} of ${instances.length}`;
const serviceLink = ({ Name, Namespace }: Service): Content => [<a href={encoded`/ui/services/${Name}@${Namespace}`}>{Name}</a>, Namespace !== "default" && <span class="muted">@{Namespace}</span>];

function serviceTable(all: Service[], place: string = ""): JSX.Element {
  return table({
    rows: folded(all).sort((left, right) => rank(left) - rank(right)),
    empty: `No service is registered${place}. A service block registers one while its allocation runs. Those in a real Consul are not listed here.`,
    search: (each) => [each.Name, each.Namespace, each.Status, ...(each.Tags ?? [])].join(" "),
    columns: [
      ["Service", serviceLink],
      ["Health", (each) => health(each.Status, each.instances.find(({ Status, Reason }) => Status !== "passing" && Reason)?.Reason), rank],
      ["Passing", (each) => <span class="whole">{counts(each)}</span>, (each) => each.passing],
      ["Provider", (each) => each.Provider + (each.instances.some(({ sidecar }) => sidecar) ? ", with sidecar" : "")],
      ["Tags", (each) => tagList(each.Tags)],
    ],
  });
}

function instanceTable(found: FoldedService[], space: string): JSX.Element {
  const rows = found.flatMap((service) => service.instances).sort((left, right) => rank(left) - rank(right));
  const address = ({ Address, Port }: Instance): string => hostAndPort(Address, Port);
  function place(each: FoldedInstance): Content {
    // A service in the mesh is reached through its sidecar; its own port need not be open on the host.
    if (each.sidecar) return [`port ${each.Port}`, <div class="muted">sidecar {address(each.sidecar)}</div>];
    return each.Port > 0 ? <ExternalLink url={`http://${address(each)}`} label={address(each)} /> : each.Address;
  }
  return table({
    rows,
    empty: `No instance of this service is registered${within(space)}.`,
    search: (each) => [address(each), each.AllocID, each.NodeName, each.Status, each.Tags].join(" "),
    columns: [
      ["Address", place],
      ["Health", (each) => health(each.Status, each.Reason), rank],
      ["Job", (each) => <JobLink job={{ ID: each.JobID, Namespace: each.service.Namespace }} />],
      ["Allocation", (each) => <AllocationLink id={each.AllocID} />],
      ["Node", (each) => <a href={nodePage(each.NodeID)}>{each.NodeName}</a>],
      ["Tags", (each) => tagList(each.Tags)],
    ],
  });
}

function serviceDetailPage(name: string, space: string): JSX.Element {
  const [own, sidecars] = [services(space, { name }), services(space, { name: `${name}-sidecar-proxy` })];
  const found = own.data && sidecars.data && folded([...own.data, ...sidecars.data]);
  const only = found?.length === 1 ? found[0] : undefined;
  const isInMesh = only?.instances.some(({ sidecar }) => sidecar);
  return (
    <Page title={name} trail={[["Services", "/ui/services"]]} status={only?.Status} actions={isInMesh && <a href={withQuery("/ui/intentions", { service: name })}>Who may call it</a>}>
      {loaded({ data: found, error: own.error ?? sidecars.error }, (all) => [
        only && <Facts facts={[["Passing", counts(only)], ["Namespace", only.Namespace], ["Provider", only.Provider]]} />,
        <Section title="Instances">{instanceTable(all, space)}</Section>,
      ])}
    </Page>
  );
}

export function servicesTab(job: JobName): Content {
  return loaded(services(job.Namespace, { job: job.ID }), serviceTable);
}

export function servicesPage(path: string[]): JSX.Element {
  if (path[0] === "catalog" && path.length === 2) return serviceDetailPage(path[1], "*");
  if (path.length > 0) {
    const [{ ID, Namespace }, rest] = splitName(path);
    return rest.length > 0 ? notFound() : serviceDetailPage(ID, Namespace);
  }
  return (
    <Page title="Services" actions={settings.ConsulURL && <ExternalLink url={settings.ConsulURL} label="Open Consul" />}>
      {loaded(services(namespace.value), (all) => serviceTable(all, within(namespace.value)))}
    </Page>
  );
}
