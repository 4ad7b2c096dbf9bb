// ACL policies, roles and tokens.
import { h } from "preact";
import { Action, FormField, Values } from "../components/action";
import { Content, Facts, loaded, Notice, Page, Tabs, Time } from "../components/basics";
import { table } from "../components/table";
import { call, encoded } from "../core/api";
import { Live, live } from "../core/live";
import { denied } from "../core/rights";
import { navigate } from "../core/router";
import { settings } from "../core/session";
import { List, Token } from "../core/types";
import { aclsDisabled } from "./sign-in";

interface Policy {
  Name: string;
  Description: string;
  Rules?: string;
}

interface Role {
  ID: string;
  Name: string;
  Description: string;
  Policies: List<{ Name: string }>;
}

const base = "/ui/administration";
const examplePolicy = 'namespace "default" {\n  policy = "read"\n}\n';
/** Shown until the user dismisses it: lists of tokens have no secrets. */
let newToken: Token | undefined;

function records<T>(path: string): Live<T> {
  return live(path, { tables: ["acl"], denied: denied("management") });
}

function names(text: string): string[] {
  return text.split(",").map((name) => name.trim()).filter(Boolean);
}

function nameList(links: List<{ Name: string }> | undefined): string {
  return (links ?? []).map((link) => link.Name).join(", ");
}

function deleteAction(what: string, path: string, after?: string): JSX.Element {
  const remove = (): Promise<void> => call("DELETE", path).then(() => (after ? navigate(after) : undefined));
  return <Action label="Delete" tone="danger" denied={denied("management")} question={`Delete ${what}? Whoever relies on it loses those rights at once.`} run={remove} done="Deleted." />;
}

function policyAction(policy?: Policy): JSX.Element {
  const fields: FormField[] = [
    ...(policy ? [] : [{ label: "Name", required: true }]),
    { label: "Description", value: policy?.Description },
    { label: "Rules", kind: "lines", required: true, value: policy?.Rules ?? examplePolicy },
  ];
  async function save(values: Values): Promise<void> {
    const body = { ...policy, ...values } as Policy;
    // Writing a policy replaces one of the same name.
    const existing = policy ? [] : (await call<List<Policy>>("GET", "/v1/acl/policies")) ?? [];
    if (existing.some((each) => each.Name === body.Name)) throw new Error("A policy of this name exists already.");
    await call("POST", encoded`/v1/acl/policy/${body.Name}`, body);
  }
  return <Action label={policy ? "Edit" : "Create policy"} tone="primary" denied={denied("management")} question="A policy grants capabilities to the tokens and roles that name it." fields={fields} run={save} done="Saved." />;
}

function roleAction(role?: Role): JSX.Element {
  const fields: FormField[] = [
    { label: "Name", required: true, value: role?.Name },
    { label: "Description", value: role?.Description },
    { label: "Policies", required: true, value: nameList(role?.Policies), hint: "Names, separated by commas." },
  ];
  const save = (values: Values): Promise<unknown> =>
    call("POST", role ? encoded`/v1/acl/role/${role.ID}` : "/v1/acl/role", { ...values, ID: role?.ID, Policies: names(values.Policies).map((Name) => ({ Name })) });
  return <Action label={role ? "Edit" : "Create role"} tone={role ? undefined : "primary"} denied={denied("management")} question="A role is a named set of policies." fields={fields} run={save} done="Saved." />;
}

function tokenAction(old?: Token): JSX.Element {
  const fields: FormField[] = [
    { label: "Name", value: old?.Name },
    { label: "Type", options: ["client", "management"], value: old?.Type },
    { label: "Policies", value: old?.Policies?.join(", "), hint: "Names, separated by commas." },
    { label: "Roles", value: nameList(old?.Roles) },
    ...(old ? [] : [{ label: "Lifetime", hint: "Such as 8h. Empty for a token that never expires." }]),
  ];
  async function save({ Name, Type, Policies, Roles, Lifetime }: Values): Promise<void> {
    const body = { Name, Type, Policies: names(Policies), Roles: names(Roles).map((role) => ({ Name: role })) };
    if (!old) {
      newToken = await call("POST", "/v1/acl/token", { ...body, ExpirationTTL: Lifetime || undefined });
      return;
    }
    const path = encoded`/v1/acl/token/${old.AccessorID}`;
    await call("POST", path, { ...(await call<Token>("GET", path)), ...body });
  }
  return <Action label={old ? "Edit" : "Create token"} tone={old ? undefined : "primary"} denied={denied("management")} question="A client token has the rights of its policies and roles. A management token has all." fields={fields} run={save} done="Saved." />;
}

function policyPage(name: string): JSX.Element {
  const path = encoded`/v1/acl/policy/${name}`;
  const policy = records<Policy>(path);
  return (
    <Page title={name} trail={[["Policies", `${base}/policies`]]} actions={policy.data && [policyAction(policy.data), deleteAction(`policy ${name}`, path, `${base}/policies`)]}>
      {loaded(policy, ({ Description, Rules }) => [<Facts facts={[["Description", Description]]} />, <pre>{Rules}</pre>])}
    </Page>
  );
}

function policies(): Content {
  return loaded(records<List<Policy>>("/v1/acl/policies"), (rows) => table({
    rows,
    empty: "There are no policies. Create one, then a token that names it.",
    search: (policy) => `${policy.Name} ${policy.Description}`,
    columns: [["Policy", (policy) => <a href={base + encoded`/policies/${policy.Name}`}>{policy.Name}</a>, (policy) => policy.Name], ["Description", (policy) => policy.Description]],
  }));
}

function roles(): Content {
  return loaded(records<List<Role>>("/v1/acl/roles"), (rows) => table({
    rows,
    empty: "There are no roles. Create one to give several tokens the same policies.",
    search: (role) => `${role.Name} ${role.Description}`,
    columns: [
      ["Role", (role) => role.Name, (role) => role.Name],
      ["Description", (role) => role.Description],
      ["Policies", (role) => nameList(role.Policies)],
      ["", (role) => <div class="actions">{roleAction(role)}{deleteAction(`role ${role.Name}`, encoded`/v1/acl/role/${role.ID}`)}</div>],
    ],
  }));
}

function tokens(): Content {
  return loaded(records<List<Token>>("/v1/acl/tokens"), (rows) => [
    newToken && (
      <Notice tone="good">
        The secret ID of the new token is <code>{newToken.SecretID}</code>. <Action label="Hide" run={async () => (newToken = undefined)} />
      </Notice>
    ),
    table({
      rows,
      empty: "There are no tokens.",
      search: (each) => `${each.Name} ${each.AccessorID} ${each.Policies?.join(" ")}`,
      columns: [
        ["Token", (each) => each.Name || <code>{each.AccessorID}</code>, (each) => each.Name],
        ["Type", (each) => each.Type, (each) => each.Type],
        ["Policies", (each) => each.Policies?.join(", ")],
        ["Roles", (each) => nameList(each.Roles)],
        ["Created", (each) => <Time at={each.CreateTime} />, (each) => each.CreateTime],
        ["Expires", (each) => <Time at={each.ExpirationTime} />],
        ["", (each) => <div class="actions">{tokenAction(each)}{deleteAction(`token ${each.Name || each.AccessorID}`, encoded`/v1/acl/token/${each.AccessorID}`)}</div>],
      ],
    }),
  ]);
}

export function accessPage([tab = "policies", name]: string[]): JSX.Element {
  if (!settings.ACLEnabled) return <Page title="Access"><Notice tone="warning">{aclsDisabled}</Notice></Page>;
  if (tab === "policies" && name && name !== "new") return policyPage(name);
  const [action, content] = tab === "roles" ? [roleAction(), roles()] : tab === "tokens" ? [tokenAction(), tokens()] : [policyAction(), policies()];
  return (
    <Page title="Access" actions={action}>
      <Tabs base={base} tabs={[["Policies", "policies"], ["Roles", "roles"], ["Tokens", "tokens"]]} current={tab} />
      {content}
    </Page>
  );
}
