// Starts the UI and maps addresses to pages.
import { h, render } from "preact";
import { attempt } from "./components/action";
import { Content, Empty, loaded, Page } from "./components/basics";
import { Frame } from "./components/frame";
import { followIndexes, tracking } from "./core/live";
import { redraw, startDrawing } from "./core/redraw";
import { rights } from "./core/rights";
import { segments, startRouting } from "./core/router";
import { settings, theme, token } from "./core/session";
import { accessPage } from "./pages/access";
import { allocationDetailPage } from "./pages/allocation";
import { evaluationsPage } from "./pages/evaluations";
import { jobDetailPage } from "./pages/job";
import { jobsPage } from "./pages/jobs";
import { nodeDetailPage, nodesPage } from "./pages/nodes";
import { overviewPage } from "./pages/overview";
import { runPage } from "./pages/run";
import { serversPage } from "./pages/servers";
import { servicesPage } from "./pages/services";
import { completeSignIn, ownToken, signInPage } from "./pages/sign-in";
import { storagePage } from "./pages/storage";
import { execPage } from "./pages/terminal";
import { topologyPage } from "./pages/topology";
import { variablesPage } from "./pages/variables";
import "./style.css";

const routes = new Map<string, (path: string[]) => JSX.Element>([
  ["", overviewPage],
  ["jobs", (path) => (path.length === 0 ? jobsPage() : path[0] === "run" ? runPage() : jobDetailPage(path))],
  ["allocations", allocationDetailPage],
  ["exec", execPage],
  ["clients", (path) => (path.length === 0 ? nodesPage() : nodeDetailPage(path))],
  ["topology", topologyPage],
  ["servers", serversPage],
  ["evaluations", evaluationsPage],
  ["services", servicesPage],
  ["variables", variablesPage],
  ["storage", storagePage],
  ["csi", storagePage],
  ["administration", accessPage],
  ["access-control", accessPage],
  ["settings", signInPage],
]);

function currentPage(): Content {
  const [section = "", ...path] = segments();
  const page = routes.get(section);
  if (!page) return <Page title="Not found"><Empty>There is no such page. Go to the <a href="/ui/">overview</a>, or press / to search.</Empty></Page>;
  if (!settings.ACLEnabled) return page(path);
  // Pages ask only for what the token may read, so they wait for its rights.
  const held = rights();
  const hasNone = held.data && !held.data.Management && !held.data.Cluster?.length && Object.keys(held.data.Namespaces ?? {}).length === 0;
  if (held.error?.status === 403 || (hasNone && token.value === "")) return signInPage();
  return loaded(held, () => page(path));
}

/** Keyed by address and token, so that the state of a page's components ends with the page. */
function CurrentPage(): JSX.Element {
  return <div>{currentPage()}</div>;
}

const prefersDark = matchMedia("(prefers-color-scheme: dark)");
let root: Element | undefined;

function draw(): void {
  document.documentElement.dataset.theme = theme.value === "system" && prefersDark.matches ? "dark" : theme.value;
  tracking(() => {
    const app = <Frame user={ownToken().data?.Name}><CurrentPage key={location.pathname + token.value} /></Frame>;
    root = render(app, document.body, root);
  });
}

startRouting();
void attempt(completeSignIn);
startDrawing(draw);
void followIndexes();
prefersDark.addEventListener("change", redraw);
// Times are shown relative to now.
setInterval(redraw, 10_000);
