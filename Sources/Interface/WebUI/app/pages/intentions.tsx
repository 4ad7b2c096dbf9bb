// The intentions of the service mesh, as a map of who may call whom and as a table.
import { h } from "preact";
import { Action, Values } from "../components/action";
import { Badge, Content, Empty, JobLink, loaded, Notice, Page, Section } from "../components/basics";
import { Select } from "../components/inputs";
import { table } from "../components/table";
import { call, encoded, withQuery } from "../core/api";
import { counted } from "../core/format";
import { Call, Mesh, mesh } from "../core/mesh";
import { denied } from "../core/rights";
import { parameter, setParameters } from "../core/router";

/** More lines than this cannot be told apart. */
const drawnCalls = 150;
/** How a call is drawn, worst first: its word, and its classes. */
const looks: [string, string][] = [["declared but denied", "bad"], ["denied", "quiet dashed"], ["allowed", "good"]];

const named = (service: string): string => (service === "*" ? "any service" : service);
const severity = ({ isAllowed, jobs }: Call): number => (isAllowed ? 2 : jobs.length > 0 ? 0 : 1);
const refusal = (): string | undefined => denied(["operator:write", "operator:intention-write"]);

function serviceNames(calls: Call[]): string[] {
  return [...new Set(calls.flatMap((each) => [each.source, each.destination]))].sort();
}

/** Callers on the left, the called on the right. The table has the same for those who cannot see it. */
function map(calls: Call[]): Content {
  if (calls.length > drawnCalls) return <Empty>{counted(calls.length, "call")} are too many to draw. Choose a service.</Empty>;
  const callers = [...new Set(calls.map((each) => each.source))].sort();
  // A service is put across from its callers, so that few lines cross.
  function place(name: string): number {
    const places = calls.filter((each) => each.destination === name).map((each) => callers.indexOf(each.source));
    return (Math.min(...places) + Math.max(...places)) / 2;
  }
  const called = [...new Set(calls.map((each) => each.destination))].sort().sort((left, right) => place(left) - place(right));
  const height = Math.max(callers.length, called.length);
  const y = (names: string[], name: string): number => (height - names.length) / 2 + names.indexOf(name) + 0.5;
  function line(each: Call): JSX.Element {
    const [from, to, [word, look]] = [y(callers, each.source), y(called, each.destination), looks[severity(each)]];
    return <path class={look} d={`M0 ${from}C50 ${from} 50 ${to} 100 ${to}`}><title>{named(each.source)} → {named(each.destination)}: {word}</title></path>;
  }
  const column = (names: string[]): JSX.Element => (
    <div>
      {names.map((name) => (
        <button type="button" title={named(name)} aria-pressed={String(name === parameter("service"))} onClick={() => setParameters({ service: name === parameter("service") ? "" : name })}>{named(name)}</button>
      ))}
    </div>
  );
  return (
    <figure class="card">
      <div class="calls">
        <small>Caller</small><small>calls →</small><small>Service</small>
        {column(callers)}
        <svg viewBox={`0 0 100 ${height}`} preserveAspectRatio="none" style={{ height: `${height * 40}px` }} role="img" aria-label="Who may call whom">
          {[...calls].reverse().map(line)}
        </svg>
        {column(called)}
      </div>
      <figcaption class="legend muted">{[...looks].reverse().map(([word, look]) => <span><i class={`stroke ${look}`} />{word}</span>)}</figcaption>
    </figure>
  );
}

function createAction(calls: Call[]): JSX.Element {
  const suggestions = [...new Set(["*", ...serviceNames(calls)])];
  async function create({ Caller, Service, Action, Description }: Values): Promise<void> {
    const [SourceName, DestinationName] = [Caller.trim(), Service.trim()];
    const present = await call<{ SourceName: string; DestinationName: string }[] | null>("GET", "/v1/intentions");
    if (present?.some((each) => each.SourceName === SourceName && each.DestinationName === DestinationName)) throw new Error("This intention exists already. Change it in its row of the table.");
    await call("PUT", "/v1/intentions", { SourceName, DestinationName, Action, Description });
  }
  return (
    <Action
      label="Create intention"
      tone="primary"
      denied={refusal()}
      question="It takes effect within a second. A denial also closes open connections. * stands for any service."
      fields={[{ label: "Caller", required: true, suggestions }, { label: "Service", required: true, suggestions }, { label: "Action", options: ["allow", "deny"] }, { label: "Description" }]}
      run={create}
      done="Created."
    />
  );
}

function rowActions({ source, destination, own, isAllowed }: Call): JSX.Element {
  const pair = `${named(source)} to call ${named(destination)}`;
  const write = (): Promise<unknown> =>
    call("PUT", withQuery("/v1/intentions", { replace: own && true }), { ...own, SourceName: source, DestinationName: destination, Action: isAllowed ? "deny" : "allow" });
  return (
    <div class="actions">
      {isAllowed
        ? <Action label="Deny" denied={refusal()} question={`Forbid ${pair}? Open connections are closed.`} run={write} done="Denied." />
        : <Action label="Allow" denied={refusal()} question={`Allow ${pair}?`} run={write} done="Allowed." />}
      {own && (
        <Action
          label="Delete"
          tone="danger"
          denied={refusal()}
          question={`Delete the intention that ${isAllowed ? "allows" : "forbids"} ${pair}? A wider intention or the default then decides.`}
          run={() => call("DELETE", encoded`/v1/intention/${source}/${destination}`)}
          done="Deleted."
        />
      )}
    </div>
  );
}

function decider({ own, deciding }: Call): Content {
  if (own) return ["its intention", own.Description && <div class="muted">{own.Description}</div>];
  return deciding ? `${named(deciding.SourceName)} → ${named(deciding.DestinationName)}` : "the default";
}

function content({ calls, allowsOthers }: Mesh): Content {
  const chosen = parameter("service");
  const shown = calls
    .filter((each) => !chosen || [each.source, each.destination].some((name) => name === chosen || name === "*"))
    .sort((left, right) => Math.min(severity(left), 1) - Math.min(severity(right), 1) || left.source.localeCompare(right.source) || left.destination.localeCompare(right.destination));
  const blocked = calls.filter((each) => severity(each) === 0);
  const options = [...new Set([...serviceNames(calls), chosen])].filter(Boolean).map((name): [string, string] => [name, named(name)]);
  return [
    <p class="muted">Calls between other services are <strong>{allowsOthers ? "allowed" : "denied"}</strong>. Clients that use Consul follow Consul's intentions instead.</p>,
    <div>
      {blocked.length > 0 && (
        <Notice tone="warning">
          Jobs declare {counted(blocked.length, "call")} that no intention allows: {blocked.slice(0, 5).map((each) => `${each.source} → ${each.destination}`).join(", ")}{blocked.length > 5 ? " and more" : ""}.
        </Notice>
      )}
    </div>,
    <div class="tools">{options.length > 0 && <Select label="Calls of" value={chosen} options={[["", "All"], ...options]} change={(value) => setParameters({ service: value })} />}</div>,
    <div>{shown.length > 0 && map(shown)}</div>,
    <Section title="Calls">
      {table({
        rows: shown,
        empty: chosen ? `No intention and no upstream names ${chosen}.` : "There are no intentions, and no job that you may read declares an upstream.",
        search: (each) => `${each.source} ${each.destination} ${each.own?.Description ?? ""}`,
        columns: [
          ["Caller", (each) => named(each.source)],
          ["Service", (each) => named(each.destination)],
          ["Result", (each) => <Badge status={each.isAllowed ? "allowed" : "denied"} tone={["bad", "quiet", "good"][severity(each)]} />, severity],
          ["Decided by", decider],
          ["Declared by", (each) => each.jobs.map((job) => <div><JobLink job={job} /></div>)],
          ["", rowActions],
        ],
      })}
    </Section>,
  ];
}

export function intentionsPage(): JSX.Element {
  const found = mesh();
  return <Page title="Intentions" actions={createAction(found.data?.calls ?? [])}>{loaded(found, content)}</Page>;
}
