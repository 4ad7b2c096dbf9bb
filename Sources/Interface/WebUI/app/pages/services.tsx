// The services that allocations have registered.
import { h } from "preact";
import { AllocationLink, Badge, Content, ExternalLink, JobLink, loaded, Page, Section } from "../components/basics";
import { table } from "../components/table";
import { encoded, jobRoute, withQuery } from "../core/api";
import { hostAndPort } from "../core/format";
import { Live, live } from "../core/live";
import { denied } from "../core/rights";
import { jobOf, splitName } from "../core/router";
import { namespace, settings } from "../core/session";
import { Dictionary, Job, List, ServiceInstance } from "../core/types";

interface NamespaceServices {
  Namespace: string;
  Services: List<{ ServiceName: string; Tags: List<string> }>;
}

/** An instance of a service of provider "consul", in Consul's format. */
interface CatalogEntry {
  Node: { Node: string };
  Service: { ID: string; Address: string; Port: number; Tags: List<string> };
  Checks: List<{ Name: string; Status: string; Output: string }>;
}

const trail: [string, string][] = [["Services", "/ui/services"]];
const empty = 'None is registered. A service block with provider = "nomad" registers one while its allocation runs.';

function addressLink({ Address, Port }: { Address: string; Port: number }): Content {
  return <ExternalLink url={`http://${hostAndPort(Address, Port)}`} label={hostAndPort(Address, Port)} />;
}

function instanceTable(rows: List<ServiceInstance>): JSX.Element {
  return table({
    rows,
    empty,
    search: (each) => [each.ServiceName, each.Address, each.AllocID, each.Tags].join(" "),
    columns: [
      ["Service", (each) => each.ServiceName, (each) => each.ServiceName],
      ["Address", addressLink],
      ["Job", (each) => <JobLink job={jobOf(each)} />],
      ["Allocation", (each) => <AllocationLink id={each.AllocID} />],
      ["Tags", (each) => each.Tags?.join(", ")],
    ],
  });
}

/** The built-in catalog, which is one for all namespaces. */
function catalog<T>(path: string): Live<T> {
  return live(`/v1/consul/${path}`, { tables: ["services", "catalog", "allocations", "nodes"], denied: denied("read-job", "*") });
}

/** With `names`, only those services. */
function catalogSection(names?: string[]): Content {
  return (
    <Section title="Provider consul" actions={settings.ConsulURL && <ExternalLink url={settings.ConsulURL} label="Open Consul" />}>
      {loaded(catalog<Dictionary<string[]>>("catalog/services"), (all) => table({
        rows: Object.entries(all ?? {}).filter(([name]) => names?.includes(name) ?? true),
        empty: "None is in the built-in catalog. Nodes that use a real Consul register theirs there.",
        search: (pair) => pair.join(" "),
        columns: [["Service", ([name]) => <a href={encoded`/ui/services/catalog/${name}`}>{name}</a>, ([name]) => name], ["Tags", ([, tags]) => tags.join(", ")]],
      }))}
    </Section>
  );
}

function catalogServicePage(name: string): JSX.Element {
  function health({ Checks }: CatalogEntry): Content {
    const failing = Checks?.find((check) => check.Status !== "passing");
    return failing ? [<Badge status="unhealthy" />, `${failing.Name}: ${failing.Output.slice(0, 500)}`] : <Badge status="healthy" />;
  }
  return (
    <Page title={name} trail={trail}>
      {loaded(catalog<List<CatalogEntry>>(encoded`health/service/${name}`), (rows) => table({
        rows,
        empty: "No instance of this service is registered.",
        columns: [
          ["Address", (each) => addressLink(each.Service)],
          ["Health", health],
          ["Allocation", (each) => /[0-9a-f]{8}-[0-9a-f-]{27}/.exec(each.Service.ID)?.map((id) => <AllocationLink id={id} />)],
          ["Node", (each) => each.Node.Node],
          ["Tags", (each) => each.Service.Tags?.join(", ")],
        ],
      }))}
    </Page>
  );
}

export function servicesTab(job: Job): Content {
  const declared = job.TaskGroups.flatMap((group) => [group, ...group.Tasks]).flatMap((owner) => owner.Services ?? []);
  const inCatalog = declared.filter((service) => service.Provider !== "nomad").map((service) => service.Name);
  return [
    <Section title="Provider nomad">{loaded(live<ServiceInstance[]>(jobRoute(job, "/services"), { tables: ["services"] }), instanceTable)}</Section>,
    inCatalog.length > 0 && catalogSection(inCatalog),
  ];
}

export function servicesPage(path: string[]): JSX.Element {
  if (path[0] === "catalog" && path.length === 2) return catalogServicePage(path[1]);
  if (path.length > 0) {
    const [{ ID, Namespace }] = splitName(path);
    const route = withQuery(encoded`/v1/service/${ID}`, { namespace: Namespace });
    const instances = live<ServiceInstance[]>(route, { tables: ["services"], denied: denied("read-job", Namespace) });
    return <Page title={ID} trail={trail}>{loaded(instances, instanceTable)}</Page>;
  }
  const route = withQuery("/v1/services", { namespace: namespace.value });
  const lists = live<NamespaceServices[]>(route, { tables: ["services"], denied: denied("read-job", namespace.value) });
  return (
    <Page title="Services">
      <Section title="Provider nomad">
        {loaded(lists, (all) => table({
          rows: all.flatMap(({ Namespace, Services }) => (Services ?? []).map((service) => ({ Namespace, ...service }))),
          empty,
          search: (each) => `${each.ServiceName} ${each.Tags?.join(" ")}`,
          columns: [
            ["Service", (each) => <a href={encoded`/ui/services/${each.ServiceName}@${each.Namespace}`}>{each.ServiceName}</a>, (each) => each.ServiceName],
            ["Namespace", (each) => each.Namespace, (each) => each.Namespace],
            ["Tags", (each) => each.Tags?.join(", ")],
          ],
        }))}
      </Section>
      {catalogSection()}
    </Page>
  );
}
