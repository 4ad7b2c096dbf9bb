// Variables. Their values are not fetched until the user asks for them.
import { Component, h } from "preact";
import { Action, FormField, Values } from "../components/action";
import { Content, Empty, ExternalLink, Facts, loaded, Page, Time } from "../components/basics";
import { table } from "../components/table";
import { APIError, call, withQuery } from "../core/api";
import { Live, live } from "../core/live";
import { denied, deniedVariable } from "../core/rights";
import { navigate, splitName, variablePage } from "../core/router";
import { concreteNamespace, namespace, settings } from "../core/session";
import { Dictionary } from "../core/types";

interface Metadata {
  Namespace: string;
  Path: string;
  ModifyTime: number;
  ModifyIndex: number;
}

interface Variable extends Metadata {
  Items: Dictionary<string>;
}

const trail: [string, string][] = [["Variables", "/ui/variables"]];
const itemsField: FormField = { label: "Items", kind: "lines", required: true, hint: "Lines of key=value, or a JSON object for values with line breaks." };

function list(space: string, prefix: string): Live<Metadata[]> {
  return live(withQuery("/v1/vars", { namespace: space, prefix }), { tables: ["variables"], denied: denied("variables:list", space) });
}

function route({ Namespace, Path }: Pick<Metadata, "Namespace" | "Path">, cas?: number): string {
  return withQuery("/v1/var/" + Path.split("/").map(encodeURIComponent).join("/"), { namespace: Namespace, cas });
}

function parseItems(text: string): Record<string, string> {
  if (text.trimStart().startsWith("{")) return JSON.parse(text);
  return Object.fromEntries(text.split("\n").filter((line) => line.trim() !== "").map((line, at) => {
    const equals = line.indexOf("=");
    if (equals < 1) throw new Error(`Item ${at + 1} is not key=value.`);
    return [line.slice(0, equals).trim(), line.slice(equals + 1)];
  }));
}

function itemsText(items: Record<string, string>): string {
  const isPlain = Object.entries(items).every(([key, value]) => /^[\w.-]+$/.test(key) && !/[\r\n]/.test(value));
  return isPlain ? Object.entries(items).map((pair) => pair.join("=")).join("\n") : JSON.stringify(items, null, 2);
}

/** Writes only if the variable still has this modify index; 0 if it must not exist. */
async function save(name: Pick<Metadata, "Namespace" | "Path">, text: string, index: number): Promise<void> {
  try {
    await call("PUT", route(name, index), { Namespace: name.Namespace, Path: name.Path, Items: parseItems(text) });
  } catch (error) {
    // The answer to a conflict is the variable, values and all.
    if (!(error instanceof APIError) || error.status !== 409) throw error;
    throw new Error(index === 0 ? "This variable exists already." : "The variable is locked, or was changed meanwhile. Cancel and edit it again.");
  }
}

class VariableView extends Component<{ metadata: Metadata }, unknown> {
  private revealed?: Variable;
  private editedIndex = 0;

  private actions(metadata: Metadata, isShown: boolean): Content {
    const may = (capability: string): string | undefined => deniedVariable(capability, metadata.Namespace, metadata.Path);
    const read = (): Promise<Variable> => call("GET", route(metadata));
    const fields = async (): Promise<FormField[]> => {
      const variable = await read();
      this.editedIndex = variable.ModifyIndex;
      return [{ ...itemsField, value: itemsText(variable.Items ?? {}) }];
    };
    const remove = (): Promise<void> => call("DELETE", route(metadata, metadata.ModifyIndex)).then(() => navigate("/ui/variables"));
    return [
      <Action label={isShown ? "Hide values" : "Show values"} tone="primary" denied={may("read")} run={async () => (this.revealed = isShown ? undefined : await read())} />,
      <Action label="Edit" denied={may("read") ?? may("write")} question={metadata.Path} fields={fields} run={({ Items }) => save(metadata, Items, this.editedIndex)} done="Saved." />,
      <Action label="Delete" tone="danger" denied={may("destroy")} question={`Delete ${metadata.Path}? This cannot be undone.`} run={remove} done="Deleted." />,
    ];
  }

  render({ metadata }: { metadata: Metadata }): JSX.Element {
    const shown = this.revealed?.ModifyIndex === metadata.ModifyIndex ? this.revealed : undefined;
    return (
      <Page title={metadata.Path} trail={trail} actions={this.actions(metadata, shown !== undefined)}>
        <Facts facts={[["Namespace", metadata.Namespace], ["Modified", <Time at={metadata.ModifyTime} />]]} />
        {!shown ? <Empty>The values are hidden.</Empty> : table({
          rows: Object.entries(shown.Items ?? {}),
          empty: "It has no items.",
          columns: [["Key", ([key]) => <code>{key}</code>], ["Value", ([, value]) => <pre class="plain">{value}</pre>]],
        })}
      </Page>
    );
  }
}

function variableDetailPage(path: string[]): JSX.Element {
  const [{ ID, Namespace }] = splitName(path);
  const found = list(Namespace, ID);
  const metadata = found.data?.find((each) => each.Path === ID);
  if (metadata) return <VariableView metadata={metadata} />;
  return <Page title={ID} trail={trail}>{loaded(found, () => <Empty>Namespace {Namespace} has no such variable, or your token may not list it.</Empty>)}</Page>;
}

export function variablesPage([kind, ...path]: string[]): JSX.Element {
  if (kind === "var") return variableDetailPage(path);
  const prefix = kind === "path" ? path.join("/") : "";
  async function create({ Path, Namespace, Items }: Values): Promise<void> {
    await save({ Path, Namespace }, Items, 0);
    navigate(variablePage(Path, Namespace));
  }
  const fields = [{ label: "Path", value: prefix, required: true }, { label: "Namespace", value: concreteNamespace(), required: true }, itemsField];
  const actions = [
    settings.VaultURL && <ExternalLink url={settings.VaultURL} label="Secrets in Vault" />,
    <Action label="Create variable" tone="primary" denied={denied("variables:write", namespace.value)} question="A job's tasks can read the variable at nomad/jobs/JOB." fields={fields} run={create} done="Created." />,
  ];
  return (
    <Page title={prefix || "Variables"} trail={prefix ? trail : undefined} actions={actions}>
      {loaded(list(namespace.value, prefix), (rows) => table({
        rows,
        empty: "There are no variables here. Create one to hand configuration or secrets to a job's templates.",
        search: (each) => each.Path,
        columns: [
          ["Path", (each) => <a href={variablePage(each.Path, each.Namespace)}>{each.Path}</a>, (each) => each.Path],
          ["Namespace", (each) => each.Namespace, (each) => each.Namespace],
          ["Modified", (each) => <Time at={each.ModifyTime} />, (each) => each.ModifyTime],
        ],
      }))}
    </Page>
  );
}
