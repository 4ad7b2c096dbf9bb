// Namespaces, and what their jobs may use.
import { h } from "preact";
import { Action, FormField, Values } from "../components/action";
import { Content, Empty, Facts, loaded, notFound, Page, Section } from "../components/basics";
import { itemsOf, picksField, picksOf, rowsField } from "../components/fields";
import { keyValueTable, table } from "../components/table";
import { call, encoded, requireUnchanged, withQuery } from "../core/api";
import { namespaces } from "../core/queries";
import { denied } from "../core/rights";
import { navigate } from "../core/router";
import { namespace } from "../core/session";
import { Namespace, NodeStub } from "../core/types";
import { policySection, quotaSection } from "./namespace-limits";

const base = "/ui/administration/namespaces";
/** A field of `Capabilities`, and its label. */
const limits: [string, string][] = [
  ["EnabledTaskDrivers", "Only these drivers"], ["DisabledTaskDrivers", "Never these drivers"],
  ["EnabledNetworkModes", "Only these network modes"], ["DisabledNetworkModes", "Never these network modes"],
];
const isLimited = "Limit drivers and network modes";

const route = (name: string): string => encoded`/v1/namespace/${name}`;
const limitsOf = (space?: Namespace): [string, string][] =>
  limits.map(([field, label]): [string, string] => [label, space?.Capabilities?.[field]?.join(", ") ?? ""]).filter(([, names]) => names !== "");
function wallsOf({ Quota, Isolation, NetworkPolicy, ServiceNames, NodePoolConfiguration: pools }: Namespace): [string, string][] {
  const all: [string, string][] = [
    ["Quota", Quota], ["Isolation", Isolation ?? ""], ["Network policy", NetworkPolicy?.Default ?? ""], ["Service names", ServiceNames?.join(", ") ?? ""],
    ["Default node pool", pools?.Default ?? ""], ["Only these node pools", pools?.Allowed ? pools.Allowed.join(", ") || "the default one" : ""],
    ["Never these node pools", pools?.Denied?.join(", ") ?? ""],
  ];
  return all.filter(([, value]) => value !== "");
}
const contents = ({ Name }: Namespace): Content => (
  <span class="links">{["Jobs", "Services", "Variables"].map((label) => <a href={withQuery(`/ui/${label.toLowerCase()}`, { namespace: Name })}>{label}</a>)}</span>
);

function editAction(old?: Namespace, opens?: boolean): JSX.Element {
  async function fields(): Promise<FormField[]> {
    const drivers = (await call<NodeStub[]>("GET", "/v1/nodes")).flatMap((node) => Object.keys(node.Drivers ?? {}));
    const offered = (field: string): string[] => [...new Set(field.endsWith("Drivers") ? ["docker", "exec", "raw_exec", ...drivers] : ["host", "bridge", "none"])].sort();
    return [
      ...(old ? [] : [{ label: "Name", required: true, hint: "Letters, digits, hyphens and underscores." }]),
      { label: "Description", value: old?.Description },
      rowsField("Meta", old?.Meta),
      { label: isLimited, kind: "checkbox", value: limitsOf(old).length > 0 ? "true" : "" },
      ...limits.map(([field, label]) => ({
        ...picksField(label, offered(field).map((Name) => ({ Name })), old?.Capabilities?.[field] ?? []),
        when: (values: Values) => values[isLimited] !== "",
      })),
    ];
  }
  async function save(values: Values): Promise<void> {
    const Name = old?.Name ?? values.Name;
    await requireUnchanged("namespace", "/v1/namespaces", old, (each) => each.Name === Name);
    const Capabilities = values[isLimited] ? Object.fromEntries(limits.map(([field, label]) => [field, picksOf(values[label])])) : null;
    await call("POST", "/v1/namespace", { ...old, Name, Description: values.Description, Meta: itemsOf(values.Meta), Capabilities });
  }
  return (
    <Action
      label={old ? "Edit" : "Create namespace"}
      submit={old && "Save"}
      tone="primary"
      opensOver={opens && base}
      denied={denied("management")}
      heading={old && `Edit namespace ${old.Name}`}
      question="A namespace keeps jobs, variables and volumes apart. Policies grant rights in it."
      fields={fields}
      run={save}
      done="Saved."
    />
  );
}

function deleteAction({ Name }: Namespace): JSX.Element {
  async function remove(): Promise<void> {
    await call("DELETE", route(Name));
    if (namespace.value === Name) namespace.value = "*";
    navigate(base);
  }
  const refusal = denied("management") ?? (Name === "default" ? "The default namespace cannot be deleted." : undefined);
  return <Action label="Delete" tone="danger" denied={refusal} question={`Delete namespace ${Name}? It must have no running jobs, variables or volumes. Its dead jobs are purged with their logs and run records.`} run={remove} done="Deleted." />;
}

export function namespacesPage([name, ...rest]: string[]): JSX.Element {
  if (rest.length > 0) return notFound();
  const all = namespaces();
  const found = all.data?.find((each) => each.Name === name);
  if (found || (name && name !== "new")) {
    const content = (): Content => (!found ? <Empty>There is no such namespace, or your token has no right in it.</Empty> : [
      <Facts facts={[["Description", found.Description], ...limitsOf(found), ...wallsOf(found), ["Contents", contents(found)]]} />,
      quotaSection(found),
      policySection(found),
      <Section title="Meta">{keyValueTable(found.Meta, "It has no metadata.")}</Section>,
    ]);
    return <Page title={name} trail={[["Namespaces", base]]} actions={found && [editAction(found), deleteAction(found)]}>{loaded(all, content)}</Page>;
  }
  return (
    <Page title="Namespaces" actions={editAction(undefined, name === "new" && all.data !== undefined)}>
      {loaded(all, (rows) => table({
        rows,
        empty: "Your token has no right in any namespace.",
        search: (each) => `${each.Name} ${each.Description}`,
        columns: [
          ["Name", (each) => <a href={base + encoded`/${each.Name}`}>{each.Name}</a>],
          ["Description", (each) => each.Description],
          ["Limits", (each) => [...limitsOf(each), ...wallsOf(each)].map(([label, names]) => <div>{label}: {names}</div>)],
          ["", contents],
        ],
      }))}
    </Page>
  );
}
