// What surrounds every page: the header, the navigation, and the warning that the agent is unreachable.
import { h } from "preact";
import { Live, live, outage } from "../core/live";
import { rights } from "../core/rights";
import { segments, setParameters } from "../core/router";
import { namespace, region, settings, theme, token } from "../core/session";
import { Overlays } from "./action";
import { Content, Notice } from "./basics";
import { Select } from "./inputs";
import { JumpBox } from "./jump";

const pages: [string, string][] = [
  ["Overview", "/ui/"], ["Jobs", "/ui/jobs"], ["Services", "/ui/services"], ["Variables", "/ui/variables"],
  ["Storage", "/ui/storage"], ["Nodes", "/ui/clients"], ["Topology", "/ui/topology"], ["Servers", "/ui/servers"],
  ["Evaluations", "/ui/evaluations"], ["Access", "/ui/administration"],
];

function namespaceNames(): string[] {
  if (settings.ACLEnabled) return Object.keys(rights().data?.Namespaces ?? {});
  const all: Live<{ Name: string }[]> = live("/v1/namespaces", { tables: ["namespaces"] });
  return (all.data ?? []).map((each) => each.Name);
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
    <Select label="Namespace" value={namespace.value} options={[["*", "All namespaces"], ...spaces]} change={chooseNamespace} />,
    <Select label="Region" value={region.value || settings.Region} options={[...regions]} change={chooseRegion} />,
    <Select label="Theme" value={theme.value} options={[["system", "Auto"], ["light", "Light"], ["dark", "Dark"]]} change={(value) => (theme.value = value)} />,
  ];
}

export function Frame({ user, children }: { user?: string; children?: Content }): JSX.Element {
  const section = "/ui/" + (segments()[0] ?? "").replace(/^(allocations|exec)$/, "jobs");
  const { Text, BackgroundColor, TextColor } = settings.Label;
  return (
    <div class="frame">
      <button class="skip" onClick={() => document.querySelector("main")?.focus()}>Skip to content</button>
      <header>
        <a class="brand" href="/ui/">Serai</a>
        {Text && <span class="badge quiet" style={{ backgroundColor: BackgroundColor, color: TextColor }}>{Text}</span>}
        <JumpBox pages={[...pages, ["Run a job", "/ui/jobs/run"]]} />
        {switchers()}
        {settings.ACLEnabled && <a href="/ui/settings/tokens">{token.value ? user || "Your token" : "Sign in"}</a>}
      </header>
      <nav class="sections" aria-label="Sections">
        {pages.map(([label, address]) => <a href={address} aria-current={address === section ? "page" : undefined}>{label}</a>)}
      </nav>
      <main tabIndex={-1}>
        <div class="outage">
          {outage && (
            <Notice tone="bad">
              <strong>No connection to the cluster since {new Date(outage.since).toLocaleTimeString()}.</strong> {outage.reason} This page
              may be out of date, and updates by itself once the connection is back.
            </Notice>
          )}
        </div>
        {children}
      </main>
      <Overlays />
    </div>
  );
}
