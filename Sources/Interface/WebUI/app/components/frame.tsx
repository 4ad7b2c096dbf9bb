// What surrounds every page: the header, the menu, and warnings about the whole cluster.
import { h } from "preact";
import { live, outage } from "../core/live";
import { members, namespaceNames } from "../core/queries";
import { redraw } from "../core/redraw";
import { isLimited, isOperator, rights } from "../core/rights";
import { onNavigation, segments, setParameters } from "../core/router";
import { namespace, region, settings, theme, token } from "../core/session";
import { Overlays } from "./action";
import { Content, Notice } from "./basics";
import { certificateWarning } from "./certificates";
import { Moment } from "./events";
import { Icon, IconName, Mark } from "./icons";
import { Select } from "./inputs";
import { JumpBox } from "./jump";

type Entry = [label: string, path: string, icon: IconName];

const groups: [string, Entry[]][] = [
  ["", [["Overview", "", "overview"]]],
  ["Workloads", [["Jobs", "jobs", "job"], ["Queue", "queue", "queue"], ["Services", "services", "service"], ["Intentions", "intentions", "intention"], ["Variables", "variables", "variable"], ["Storage", "storage", "storage"]]],
  ["Cluster", [["Nodes", "clients", "node"], ["Topology", "topology", "topology"], ["Servers", "servers", "server"], ["Evaluations", "evaluations", "evaluation"]]],
  ["Administration", [["Namespaces", "administration/namespaces", "namespace"], ["Access", "administration", "key"]]],
];
const entries = groups.flatMap(([, own]) => own);
/** The entries of pages that have none of their own. */
const parents = new Map([["allocations", "jobs"], ["exec", "jobs"], ["csi", "storage"], ["access-control", "administration"]]);
/** On a narrow screen. A wide one always shows the menu. */
let isMenuOpen = false;

onNavigation(() => (isMenuOpen = false));

function toggleMenu(): void {
  isMenuOpen = !isMenuOpen;
  redraw();
}

function switchers(): Content {
  const spaces = new Set([...namespaceNames(), namespace.value].filter((name) => name !== "*"));
  const regions = new Set([settings.Region, ...(live<string[]>("/v1/regions", { isAnonymous: true }).data ?? []), region.value || settings.Region]);
  function chooseNamespace(value: string): void {
    namespace.value = value;
    setParameters({ namespace: value });
  }
  function chooseRegion(value: string): void {
    region.value = value === settings.Region ? "" : value;
    setParameters({ region: region.value });
  }
  return [
    <Select label="Namespace" value={namespace.value} options={[["*", isLimited() ? "Permitted" : "All"], ...spaces]} change={chooseNamespace} />,
    regions.size > 1 && <Select label="Region" value={region.value || settings.Region} options={[...regions]} change={chooseRegion} />,
  ];
}

/** What the servers run: several releases during an upgrade. */
function release(): Content {
  const servers = settings.ACLEnabled && !rights().data ? [] : members(60_000).data?.Members ?? [];
  const builds = new Set(servers.filter((each) => each.Status === "alive").map((each) => each.Tags.build));
  return builds.size > 0 && <small class="muted" title="The servers' release">Serai {[...builds].sort().join(", ")}</small>;
}

function menu(): JSX.Element {
  const [first = "", second] = segments();
  const section = parents.get(first) ?? first;
  const current = entries.find(([, path]) => path === section || path === `${section}/${second}`);
  const link = (entry: Entry): JSX.Element => <a href={`/ui/${entry[1]}`} aria-current={entry === current ? "page" : undefined}><Icon name={entry[2]} />{entry[0]}</a>;
  return (
    <nav id="sections" class={isMenuOpen ? "sections open" : "sections"} aria-label="Sections">
      {groups.map(([title, own]) => <div role="group" aria-label={title || undefined}>{title && <p aria-hidden="true">{title}</p>}{own.map(link)}</div>)}
      <Select label="Theme" value={theme.value} options={[["system", "Auto"], ["light", "Light"], ["dark", "Dark"]]} change={(value) => (theme.value = value)} />
      {release()}
    </nav>
  );
}

export function Frame({ user, children }: { user?: string; children?: Content }): JSX.Element {
  const { Text, BackgroundColor, TextColor } = settings.Label;
  return (
    <div class="frame">
      <button class="skip" onClick={() => document.querySelector("main")?.focus()}>Skip to content</button>
      <header>
        <a class="brand" href="/ui/"><Mark />Serai</a>
        {Text && <span class="badge quiet" style={{ backgroundColor: BackgroundColor, color: TextColor }}>{Text}</span>}
        <div class="scope">
          <JumpBox pages={[...entries.map(([label, path]): [string, string] => [label, `/ui/${path}`]), ["Run a job", "/ui/jobs/run"]]} />
          {switchers()}
        </div>
        {settings.ACLEnabled && <a class="user" href="/ui/settings/tokens"><Icon name="user" /> {token.value ? user || "Your token" : isOperator() ? "Operator" : "Sign in"}</a>}
        <button class="menu" aria-controls="sections" aria-expanded={String(isMenuOpen)} onClick={toggleMenu}><Icon name={isMenuOpen ? "close" : "menu"} />Menu</button>
      </header>
      {menu()}
      <main tabIndex={-1}>
        <div class="outage">
          {outage && (
            <Notice tone="bad">
              <strong>No connection to the cluster since <Moment at={outage.since * 1e6} />.</strong> This page may be out of date, and
              updates by itself once the connection is back.
              <div class="muted">{outage.reason}</div>
            </Notice>
          )}
        </div>
        <div class="expiry">{certificateWarning()}</div>
        {children}
      </main>
      <Overlays />
    </div>
  );
}
