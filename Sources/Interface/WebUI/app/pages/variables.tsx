// Variables. A list fetches no values, and a variable's page masks them.
import { Component, h } from "preact";
import { Action, FormField, Values } from "../components/action";
import { Content, Empty, ExternalLink, Facts, JobLink, loaded, notFound, Page, Time } from "../components/basics";
import { CopyButton, Secret } from "../components/copy";
import { itemsOf, rowsField } from "../components/fields";
import { table } from "../components/table";
import { APIError, call, withQuery } from "../core/api";
import { Live, live } from "../core/live";
import { namespaceNames } from "../core/queries";
import { checking, denied, deniedVariable, isLimited } from "../core/rights";
import { navigate, parameter, splitName, variablePage } from "../core/router";
import { concreteNamespace, namespace, settings } from "../core/session";
import { Dictionary } from "../core/types";

interface Name {
  Namespace: string;
  Path: string;
}

interface Metadata extends Name {
  ModifyTime: number;
  ModifyIndex: number;
}

interface Variable extends Metadata {
  Items: Dictionary<string>;
}

const base = "/ui/variables";
const escaped = (path: string): string => path.split("/").map(encodeURIComponent).join("/");

/** The folders above a path. */
function trailOf(path: string): [string, string][] {
  const folders = path.split("/").slice(0, -1);
  return [["Variables", base], ...folders.map((name, at): [string, string] => [name, `${base}/path/${escaped(folders.slice(0, at + 1).join("/"))}`])];
}

function list(space: string, prefix: string): Live<Metadata[]> {
  return live(withQuery("/v1/vars", { namespace: space, prefix }), { tables: ["variables"], denied: denied("variables:list", space) });
}

function route({ Namespace, Path }: Name, cas?: number): string {
  return withQuery(`/v1/var/${escaped(Path)}`, { namespace: Namespace, cas });
}

/** Writes or deletes only if the variable still has this modify index; 0 if it must not exist. */
async function change(name: Name, index: number, rows?: string): Promise<void> {
  // The browser would resolve these, and send the request to another address.
  if (name.Path.split("/").some((part) => part === "." || part === "..")) throw new Error("A path has only letters, digits, -_~ and slashes.");
  try {
    if (rows === undefined) await call("DELETE", route(name, index));
    else await call("PUT", route(name, index), { Namespace: name.Namespace, Path: name.Path, Items: itemsOf(rows) });
  } catch (error) {
    // The answer to a conflict is the variable, values and all.
    if (!(error instanceof APIError) || error.status !== 409) throw error;
    throw new Error(index === 0 ? "This variable exists already." : "The variable is locked, or was changed meanwhile. Cancel and look at it again.");
  }
}

/** Who reads a variable without a policy. */
function readers({ Namespace, Path }: Name): Content {
  if (Path === "nomad/jobs") return "every job of the namespace";
  const [, ID, group, task] = /^nomad\/jobs\/([^/]+)(?:\/([^/]+))?(?:\/([^/]+))?$/.exec(Path) ?? [];
  return ID && [task && `task ${task} of `, group && `group ${group} of `, "job ", <JobLink job={{ ID, Namespace }} />];
}

class VariableView extends Component<{ metadata: Metadata; isEdited: boolean }, unknown> {
  private areShown = false;
  private editedIndex = 0;

  render({ metadata, isEdited }: { metadata: Metadata; isEdited: boolean }): JSX.Element {
    const { Path, Namespace } = metadata;
    const may = (capability: string): string | undefined => deniedVariable(capability, Namespace, Path);
    const variable: Live<Variable> = may("read") === checking ? {} : live(route(metadata), { tables: ["variables"], denied: may("read") });
    const fields = async (): Promise<FormField[]> => {
      const current = await call<Variable>("GET", route(metadata));
      this.editedIndex = current.ModifyIndex;
      return [rowsField("Items", current.Items, true)];
    };
    const actions = [
      variable.data && <CopyButton text={JSON.stringify(variable.data.Items ?? {}, null, 2)} what="as JSON" isLabelled />,
      <Action label={this.areShown ? "Hide values" : "Show values"} denied={may("read")} run={async () => (this.areShown = !this.areShown)} />,
      <Action
        label="Edit"
        submit="Save"
        tone="primary"
        isWide
        opensOver={isEdited && variablePage(Path, Namespace)}
        denied={may("read") ?? may("write")}
        heading={`Edit variable ${Path}`}
        question={`It is in namespace ${Namespace}.`}
        fields={fields}
        run={({ Items }) => change(metadata, this.editedIndex, Items)}
        done="Saved."
      />,
      <Action label="Delete" tone="danger" denied={may("destroy")} question={`Delete ${Path}? This cannot be undone.`} run={() => change(metadata, (variable.data ?? metadata).ModifyIndex).then(() => navigate(base))} done="Deleted." />,
    ];
    return (
      <Page title={Path} trail={trailOf(Path)} actions={actions}>
        <Facts facts={[["Namespace", Namespace], ["Modified", <Time at={metadata.ModifyTime} />], ["Readable without a policy by", readers(metadata)]]} />
        {loaded(variable, ({ Items }) => table({
          rows: Object.entries(Items ?? {}).sort(),
          empty: "It has no items.",
          search: ([key]) => key,
          // The order of masked values would tell something about them.
          columns: [["Key", ([key]) => <code>{key}</code>], ["Value", ([key, value]) => <Secret key={key} text={value} what={key} isShown={this.areShown} />, false]],
        }))}
      </Page>
    );
  }
}

function variableDetailPage(path: string[]): JSX.Element {
  // Without a namespace, everything is the variable's path.
  const [{ ID, Namespace }, rest] = splitName(path.some((part) => part.includes("@")) ? path : [path.join("/")]);
  if (!["", "edit"].includes(rest.join("/"))) return notFound();
  const found = list(Namespace, ID);
  const metadata = found.data?.find((each) => each.Path === ID);
  if (metadata) return <VariableView metadata={metadata} isEdited={rest.length > 0} />;
  return <Page title={ID} trail={trailOf(ID)}>{loaded(found, () => <Empty>Namespace {Namespace} has no such variable, or your token may not list it.</Empty>)}</Page>;
}

function createAction(path: string, opens: boolean): JSX.Element {
  async function create({ Path, Namespace, Items }: Values): Promise<void> {
    await change({ Path, Namespace }, 0, Items);
    navigate(variablePage(Path, Namespace));
  }
  const known = namespaceNames();
  const spaces = [...new Set([concreteNamespace(), ...known])].filter((name) => !denied("variables:write", name));
  return (
    <Action
      label="Create variable"
      tone="primary"
      isWide
      opensOver={opens && known.length > 0 && base}
      denied={denied("variables:write", namespace.value)}
      question="A job's tasks can read the variable at nomad/jobs/JOB."
      fields={[{ label: "Path", value: path, required: true }, { label: "Namespace", options: spaces }, rowsField("Items", null, true)]}
      run={create}
      done="Created."
    />
  );
}

export function variablesPage([kind = "", ...path]: string[]): JSX.Element {
  if (kind === "var" && path.length > 0) return variableDetailPage(path);
  if (kind !== "path" && (path.length > 0 || !["", "new"].includes(kind))) return notFound();
  const prefix = path.join("/");
  const actions = [settings.VaultURL && <ExternalLink url={settings.VaultURL} label="Secrets in Vault" />, createAction(parameter("path") || (prefix && `${prefix}/`), kind === "new")];
  return (
    <Page title={prefix || "Variables"} trail={prefix ? trailOf(prefix) : undefined} actions={actions}>
      {loaded(list(namespace.value, prefix && `${prefix}/`), (rows) => table({
        rows,
        empty: `There are no variables here${isLimited() ? " that your token may list" : ""}. Create one to hand configuration or secrets to a job's templates.`,
        search: (each) => each.Path,
        columns: [
          ["Path", (each) => <a href={variablePage(each.Path, each.Namespace)}>{each.Path}</a>],
          ["Namespace", (each) => each.Namespace],
          ["Modified", (each) => <Time at={each.ModifyTime} />],
        ],
      }))}
    </Page>
  );
}
