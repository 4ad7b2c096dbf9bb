// Starts the UI and maps addresses to pages.
import { h, render } from "preact";
import { attempt } from "./components/action";
import { Content, loaded, notFound } from "./components/basics";
import { Frame } from "./components/frame";
import { followIndexes, tracking } from "./core/live";
import { redraw, startDrawing } from "./core/redraw";
import { rights } from "./core/rights";
import { segments, startRouting } from "./core/router";
import { settings, theme, token } from "./core/session";
import { accessPage } from "./pages/access";
import { allocationDetailPage } from "./pages/allocation";
import { evaluationsPage } from "./pages/evaluations";
import { queuePage } from "./pages/queue";
import { intentionsPage } from "./pages/intentions";
import { jobDetailPage } from "./pages/job";
import { jobsPage } from "./pages/jobs";
import { namespacesPage } from "./pages/namespaces";
import { nodeDetailPage } from "./pages/node";
import { nodesPage } from "./pages/nodes";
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
import "./jobs.css";

/** Gets the segments that follow its own. */
type Route = (path: string[]) => JSX.Element;

/** A page that has nothing below it. */
const leaf = (page: () => JSX.Element): Route => (path) => (path.length === 0 ? page() : notFound());
const administration: Route = (path) => (path[0] === "namespaces" ? namespacesPage(path.slice(1)) : accessPage(path));

const routes = new Map<string, Route>([
  ["", overviewPage],
  ["jobs", (path) => (path.length === 0 ? jobsPage() : path[0] === "run" ? leaf(runPage)(path.slice(1)) : jobDetailPage(path))],
  ["allocations", allocationDetailPage],
  ["exec", execPage],
  ["clients", (path) => (path.length === 0 ? nodesPage() : nodeDetailPage(path))],
  ["topology", leaf(topologyPage)],
  ["servers", serversPage],
  ["queue", leaf(queuePage)],
  ["evaluations", leaf(evaluationsPage)],
  ["services", servicesPage],
  ["intentions", leaf(intentionsPage)],
  ["variables", variablesPage],
  ["storage", storagePage],
  ["csi", storagePage],
  ["administration", administration],
  ["access-control", administration],
  ["settings", (path) => (["", "tokens", "user-settings"].includes(path.join("/")) ? signInPage() : notFound())],
]);

function currentPage(): Content {
  const [section = "", ...path] = segments();
  const page = routes.get(section);
  if (!page) return notFound();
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
