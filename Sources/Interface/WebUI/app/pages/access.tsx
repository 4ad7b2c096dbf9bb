// ACL policies, roles and tokens.
import { h } from "preact";
import { Action, FormField, Values } from "../components/action";
import { Badge, Content, Empty, Facts, JobLink, loaded, notFound, Notice, Page, Section, Tabs, Time } from "../components/basics";
import { Copyable, Secret } from "../components/copy";
import { Editor } from "../components/editor";
import { codeField, Option, picksField, picksOf } from "../components/fields";
import { table } from "../components/table";
import { call, encoded, requireUnchanged, withQuery } from "../core/api";
import { epoch, shortID } from "../core/format";
import { Live, live } from "../core/live";
import { denied } from "../core/rights";
import { navigate } from "../core/router";
import { settings } from "../core/session";
import { List, Token } from "../core/types";
import { aclsDisabled, ownToken } from "./sign-in";

interface Policy {
  Name: string;
  Description: string;
  Rules?: string;
  JobACL?: { Namespace: string; JobID: string; Group: string; Task: string } | null;
  ModifyIndex: number;
}

interface Role {
  ID: string;
  Name: string;
  Description: string;
  Policies: List<{ Name: string }>;
  ModifyIndex: number;
}

/** One of the three tabs. */
interface Kind {
  list: () => Content;
  /** The button that creates one; its dialog may open at once. */
  create: (opensOver: string | false) => JSX.Element;
  page: (id: string) => JSX.Element;
}

const base = "/ui/administration";
const examplePolicy = 'namespace "default" {\n  policy = "read"\n}\n';

function records<T>(path: string): Live<T> {
  return live(path, { tables: ["acl"], denied: denied("management") });
}

const names = (links: List<{ Name: string }> | undefined): string[] => (links ?? []).map((link) => link.Name);
const link = (kind: string, id: string, label: string): JSX.Element => <a href={base + encoded`/${kind}/${id}`}>{label}</a>;
const commas = (items: Content[]): Content => items.length > 0 && items.map((item, at) => [at > 0 && ", ", item]);
const policyLinks = (policies: List<string>): Content => commas((policies ?? []).map((name) => link("policies", name, name)));
const roleLinks = (roles: List<{ ID: string; Name: string }>): Content => commas((roles ?? []).map((role) => link("roles", role.ID, role.Name)));
const tokenName = (token: Token): string => token.Name || shortID(token.AccessorID);

function expiry({ ExpirationTime }: Token): Content {
  if (!ExpirationTime) return "never";
  return [epoch(ExpirationTime) < Date.now() && <Badge status="expired" tone="bad" />, <Time at={ExpirationTime} />];
}

/** Who has a policy's rights although no token names it. */
function holders({ Name, JobACL }: Pick<Policy, "Name" | "JobACL">): Content {
  if (Name === "anonymous") return "every request that has no token";
  if (!JobACL?.Namespace) return undefined;
  const { Namespace, JobID, Group, Task } = JobACL;
  return JobID ? [Task && `task ${Task} of `, Group && `group ${Group} of `, "job ", <JobLink job={{ ID: JobID, Namespace }} />] : `every job of namespace ${Namespace}`;
}

async function choice(label: "Policies" | "Roles", picked: string[]): Promise<FormField> {
  const all = (await call<List<Option>>("GET", `/v1/acl/${label.toLowerCase()}`)) ?? [];
  return picksField(label, all.sort((left, right) => left.Name.localeCompare(right.Name)), picked, "does not exist");
}

function policyAction(policy?: Policy, opensOver?: string | false): JSX.Element {
  const fields: FormField[] = [
    ...(policy ? [] : [{ label: "Name", required: true }]),
    { label: "Description", value: policy?.Description },
    codeField("Rules", policy?.Rules ?? examplePolicy),
  ];
  async function save(values: Values): Promise<void> {
    const body = { ...policy, ...values } as Policy;
    await requireUnchanged("policy", "/v1/acl/policies", policy, (each) => each.Name === body.Name);
    await call("POST", encoded`/v1/acl/policy/${body.Name}`, body);
  }
  const question = "A policy grants capabilities to the tokens and roles that name it.";
  return <Action label={policy ? "Edit" : "Create policy"} heading={policy && `Edit policy ${policy.Name}`} submit={policy && "Save"} tone="primary" isWide opensOver={opensOver} denied={denied("management")} question={question} fields={fields} run={save} done="Saved." />;
}

function roleAction(role?: Role, opensOver?: string | false): JSX.Element {
  const fields = async (): Promise<FormField[]> => [
    { label: "Name", required: true, value: role?.Name },
    { label: "Description", value: role?.Description },
    await choice("Policies", names(role?.Policies)),
  ];
  async function save(values: Values): Promise<void> {
    if (role) await requireUnchanged("role", "/v1/acl/roles", role, (each) => each.ID === role.ID);
    await call("POST", role ? encoded`/v1/acl/role/${role.ID}` : "/v1/acl/role", { ...values, ID: role?.ID, Policies: picksOf(values.Policies).map((Name) => ({ Name })) });
  }
  const question = "A role is a named set of policies.";
  return <Action label={role ? "Edit" : "Create role"} heading={role && `Edit role ${role.Name}`} submit={role && "Save"} tone="primary" opensOver={opensOver} denied={denied("management")} question={question} fields={fields} run={save} done="Saved." />;
}

/** The API's duration for what was typed. The API knows no days. */
function lifetime(text: string): string | undefined {
  if (!/^(\d+(\.\d+)?[smhd])*$/.test(text)) throw new Error("Write the lifetime as a number with s, m, h or d, such as 90m or 30d.");
  return text.replace(/([\d.]+)d/g, (_, days) => `${Number(days) * 24}h`) || undefined;
}

function tokenAction(old?: Token, opensOver?: string | false): JSX.Element {
  const when = ({ Type }: Values): boolean => Type === "client";
  const onlyNew: FormField[] = [
    { label: "Lifetime", suggestions: ["10m", "1h", "8h", "24h"], hint: "Such as 90m or 8h; by default the servers allow up to 24h. Empty for a token that never expires." },
    { label: "Valid in all regions", kind: "checkbox" },
  ];
  const fields = async (): Promise<FormField[]> => [
    { label: "Name", value: old?.Name },
    { label: "Type", options: ["client", "management"], value: old?.Type },
    { ...(await choice("Policies", old?.Policies ?? [])), when },
    { ...(await choice("Roles", names(old?.Roles))), when },
    ...(old ? [] : onlyNew),
  ];
  async function save(values: Values): Promise<void> {
    const picked = (label: string): string[] => (when(values) ? picksOf(values[label]) : []);
    const body = { Name: values.Name, Type: values.Type, Policies: picked("Policies"), Roles: picked("Roles").map((Name) => ({ Name })) };
    if (old) await requireUnchanged("token", withQuery("/v1/acl/tokens", { prefix: old.AccessorID }), old, (each) => each.AccessorID === old.AccessorID);
    if (old) return void (await call("POST", encoded`/v1/acl/token/${old.AccessorID}`, { ...old, ...body }));
    const made = await call<Token>("POST", "/v1/acl/token", { ...body, ExpirationTTL: lifetime(values.Lifetime.trim()), Global: values["Valid in all regions"] !== "" });
    navigate(base + encoded`/tokens/${made.AccessorID}`);
  }
  const question = "A client token has the rights of its policies and roles. A management token has all.";
  return <Action label={old ? "Edit" : "Create token"} heading={old && `Edit token ${tokenName(old)}`} submit={old && "Save"} tone="primary" opensOver={opensOver} denied={denied("management")} question={question} fields={fields} run={save} done="Saved." />;
}

function roleTable(rows: List<Role>, empty: string): JSX.Element {
  return table({
    rows,
    empty,
    search: (role) => `${role.Name} ${role.Description}`,
    columns: [["Role", (role) => link("roles", role.ID, role.Name)], ["Description", (role) => role.Description], ["Policies", (role) => policyLinks(names(role.Policies))]],
  });
}

function tokenTable(matches: (token: Token) => boolean, empty: string): Content {
  return loaded(records<List<Token>>("/v1/acl/tokens"), (all) => table({
    rows: (all ?? []).filter(matches),
    empty,
    search: (each) => [each.Name, each.AccessorID, each.Policies, names(each.Roles)].join(" "),
    columns: [
      ["Token", (each) => link("tokens", each.AccessorID, tokenName(each))],
      ["Type", (each) => each.Type],
      ["Policies", (each) => policyLinks(each.Policies)],
      ["Roles", (each) => roleLinks(each.Roles)],
      ["Created", (each) => <Time at={each.CreateTime} />],
      ["Expires", expiry, (each) => epoch(each.ExpirationTime) || ""],
    ],
  }));
}

interface Detail<T> {
  noun: string;
  /** The label of its tab. */
  tab: string;
  title: (record: T) => string;
  edit: (record: T) => JSX.Element;
  view: (record: T) => Content;
}

function detailPage<T>(id: string, { noun, tab, title, edit, view }: Detail<T>): JSX.Element {
  const [path, list] = [encoded`/v1/acl/${noun}/${id}`, `${base}/${tab.toLowerCase()}`];
  const record = records<T>(path);
  const name = record.data ? title(record.data) : id;
  const result = id === ownToken().data?.AccessorID ? "You are signed in with it, and lose your rights at once." : "Whoever relies on it loses those rights at once.";
  const remove = <Action label="Delete" tone="danger" question={`Delete ${noun} ${name}? ${result}`} run={() => call("DELETE", path).then(() => navigate(list))} done="Deleted." />;
  const missing = <Empty>There is no such {noun}.</Empty>;
  return <Page title={name} trail={[[tab, list]]} actions={record.data && [edit(record.data), remove]}>{record.error?.status === 400 ? missing : loaded(record, view, missing)}</Page>;
}

const policyDetail: Detail<Policy> = {
  noun: "policy", tab: "Policies", title: (policy) => policy.Name, edit: policyAction,
  view: ({ Name, Description, Rules, JobACL }) => [
    <Facts facts={[["Description", Description], ["Attached to", holders({ Name, JobACL })]]} />,
    <div class="snug"><Editor label="The policy" text={Rules ?? ""} /></div>,
    <Section title="Roles">{loaded(records<List<Role>>("/v1/acl/roles"), (all) => roleTable((all ?? []).filter((role) => names(role.Policies).includes(Name)), "No role names it."))}</Section>,
    <Section title="Tokens">{tokenTable((token) => token.Policies?.includes(Name) ?? false, "No token names it.")}</Section>,
  ],
};

const roleDetail: Detail<Role> = {
  noun: "role", tab: "Roles", title: (role) => role.Name, edit: roleAction,
  view: ({ ID, Description, Policies }) => [
    <Facts facts={[["Description", Description], ["Policies", policyLinks(names(Policies))], ["ID", <Copyable text={ID} what="ID" />]]} />,
    <Section title="Tokens">{tokenTable((token) => token.Roles?.some((role) => role.ID === ID) ?? false, "No token has it.")}</Section>,
  ],
};

const tokenDetail: Detail<Token> = {
  noun: "token", tab: "Tokens", title: tokenName, edit: tokenAction,
  view: (token) => [
    <Facts
      facts={[
        ["Type", token.Type], ["Policies", policyLinks(token.Policies)], ["Roles", roleLinks(token.Roles)], ["Valid in", token.Global ? "all regions" : "this region"],
        ["Created", <Time at={token.CreateTime} />], ["Expires", expiry(token)],
        ["Accessor ID", <Copyable text={token.AccessorID} what="accessor ID" />],
      ]}
    />,
    <div class="card narrow"><strong>Secret ID</strong> <span class="muted">for signing in and for NOMAD_TOKEN</span><Secret text={token.SecretID} what="secret ID" /></div>,
  ],
};

function policies(): Content {
  return loaded(records<List<Policy>>("/v1/acl/policies"), (rows) => table({
    rows,
    empty: "There are no policies. Create one, then a token that names it.",
    search: (policy) => `${policy.Name} ${policy.Description}`,
    columns: [["Policy", (policy) => link("policies", policy.Name, policy.Name)], ["Description", (policy) => policy.Description], ["Attached to", holders]],
  }));
}

function roles(): Content {
  return loaded(records<List<Role>>("/v1/acl/roles"), (rows) => roleTable(rows, "There are no roles. Create one to give several tokens the same policies."));
}

const kinds = new Map<string, Kind>([
  ["policies", { list: policies, create: (over) => policyAction(undefined, over), page: (id) => detailPage(id, policyDetail) }],
  ["roles", { list: roles, create: (over) => roleAction(undefined, over), page: (id) => detailPage(id, roleDetail) }],
  ["tokens", { list: () => tokenTable(() => true, "There are no tokens."), create: (over) => tokenAction(undefined, over), page: (id) => detailPage(id, tokenDetail) }],
]);

export function accessPage([tab = "policies", id, ...rest]: string[]): JSX.Element {
  const kind = kinds.get(tab);
  if (!kind || rest.length > 0) return notFound();
  if (!settings.ACLEnabled) return <Page title="Access"><Notice tone="warning">{aclsDisabled}</Notice></Page>;
  if (id && id !== "new") return kind.page(id);
  return (
    <Page title="Access" actions={kind.create(id === "new" && `${base}/${tab}`)}>
      <Tabs base={base} tabs={[["Policies", "policies"], ["Roles", "roles"], ["Tokens", "tokens"]]} current={tab} />
      {kind.list()}
    </Page>
  );
}
