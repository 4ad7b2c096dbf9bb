// Writes a job, plans it and runs it.
import { h } from "preact";
import { Action, announce, attempt } from "../components/action";
import { AllocationLink, Content, JobLink, loaded, Notice, Page, Section } from "../components/basics";
import { DiffView } from "../components/diff";
import { Editor } from "../components/editor";
import { Field } from "../components/inputs";
import { PlacementFailures } from "../components/placement";
import { table } from "../components/table";
import { APIError, call, jobRoute, messageOf, withQuery } from "../core/api";
import { live } from "../core/live";
import { jobDefinition } from "../core/queries";
import { redraw } from "../core/redraw";
import { denied } from "../core/rights";
import { jobOf, jobPage, navigate, onNavigation, parameter, setParameters, splitName } from "../core/router";
import { concreteNamespace, namespace, region, settings } from "../core/session";
import { AllocationStub, Dictionary, Diff, Job, JobName, List, PlacementMetric, Submission } from "../core/types";
import type { LineError } from "../vendor/editor";

interface Plan {
  Diff: Diff | null;
  JobModifyIndex: number;
  Warnings: string;
  FailedTGAllocs: Dictionary<PlacementMetric>;
  WaitReasons?: Dictionary<string>;
  Annotations: { DesiredTGUpdates: Dictionary<Record<string, number>>; PreemptedAllocs: List<AllocationStub> } | null;
}

interface Draft {
  source: string;
  /** As in a file for -var-file. */
  variableFile: string;
  /** As with -var. */
  variables: Record<string, string>;
  /** The job that it was loaded from. */
  origin?: JobName;
  /** Until the source of `origin` has come: why not, or "" while it is asked for. */
  missing?: string;
  /** What `origin` was when it was loaded. */
  original?: { index: number; content: string; variables: Record<string, string> };
  /** The source of `origin` cannot be parsed here, so the draft is the job's JSON. */
  readsFiles?: boolean;
  failure?: string;
  errors?: LineError[];
  planned?: { job: Job; submission: Submission; plan: Plan; region: string };
}

const example = `variable "greeting" {
  default = "hello"
}

job "hello" {
  group "hello" {
    task "greet" {
      driver = "exec"

      config {
        command = "/bin/sh"
        args    = ["-c", "while true; do echo $GREETING; sleep 1; done"]
      }

      env {
        GREETING = var.greeting
      }

      resources {
        cpu    = 50
        memory = 32
      }
    }
  }
}
`;

const changes: Record<string, string> = {
  Place: "to place", Canary: "as canaries", DestructiveUpdate: "to replace", InPlaceUpdate: "to update in place",
  Migrate: "to migrate", Stop: "to stop", Ignore: "unchanged",
};

/** What a plan may wait for although all will be placed. */
const stepsOfRollout = ["deployment", "disruption-budget", "template-halt", "evaluation"];

/** By the job being edited; "" for a new one. What was typed outlasts a visit to another page. */
const drafts = new Map<string, Draft>();

const contentOf = (draft: Draft): string => JSON.stringify([draft.source, draft.variableFile, draft.variables]);

// A draft in which nothing was typed is only a copy, and the next edit must begin with the job as it is then.
onNavigation(() => {
  for (const [key, draft] of drafts) {
    if (draft.missing !== undefined || draft.original?.content === contentOf(draft)) drafts.delete(key);
  }
});

/** Whether a source needs files of the machine that it was run from. Any other failure to parse it shows at Plan. */
function readsFiles(submission: Submission, space: string): Promise<boolean> {
  return parse(submission, space).then(() => false, (error) => messageOf(error).includes("files cannot be read here"));
}

async function load(draft: Draft, name: JobName): Promise<void> {
  const job = await call<Job>("GET", jobRoute(name));
  const submission = await call<Submission>("GET", jobRoute(name, "/submission", { version: job.Version })).catch((error) => {
    if (!(error instanceof APIError) || error.status !== 404) throw error;
    return undefined;
  });
  draft.readsFiles = submission && await readsFiles(submission, name.Namespace);
  if (submission && !draft.readsFiles) {
    [draft.source, draft.variableFile, draft.variables] = [submission.Source, submission.Variables, submission.VariableFlags ?? {}];
  } else {
    draft.source = JSON.stringify({ ...job, Stop: false }, null, 2);
  }
  draft.original = { index: job.JobModifyIndex, content: contentOf(draft), variables: { ...draft.variables } };
}

/** Warns if running the draft would undo what somebody has done since it was loaded. */
function outdated({ origin, original }: Draft): Content {
  const job = origin && original && jobDefinition(origin).data;
  return job && job.JobModifyIndex > (original?.index ?? 0) && (
    <Notice tone="warning">The job has changed since this text was loaded, and is now at version {job.Version}. Running this text undoes that change. Reload in the editor discards your edits.</Notice>
  );
}

function draftFor(edited: string): Draft {
  const known = drafts.get(edited);
  if (known) return known;
  const origin = edited ? splitName([edited])[0] : undefined;
  const draft: Draft = { source: origin ? "" : example, variableFile: "", variables: {}, origin, missing: origin && "" };
  drafts.set(edited, draft);
  if (origin) void load(draft, origin).then(() => (draft.missing = undefined), (error) => (draft.missing = messageOf(error))).then(redraw);
  return draft;
}

/** A pattern finds only `variable` blocks. The job's earlier values count too while the source uses them, however they are declared. */
function variableNames({ source, original }: Draft): string[] {
  const found = (pattern: RegExp): string[] => [...source.matchAll(pattern)].map((match) => match[1]);
  const earlier = found(/\bvar\.([\w-]+)/g).filter((name) => Object.keys(original?.variables ?? {}).includes(name));
  return [...new Set([...found(/^\s*variable\s+"?([\w-]+)/gm), ...earlier])];
}

/** The parser's errors that point into the job's source. */
function lineErrors(message: string, source: string): LineError[] {
  const position = /^JSON.* position (\d+)/.exec(message);
  if (position) return [{ line: source.slice(0, Number(position[1])).split("\n").length, message }];
  return [...message.matchAll(/^input\.hcl:(\d+),\d+: (.*)/gm)].map((match) => ({ line: Number(match[1]), message: match[2] }));
}

async function parse(submission: Submission, space: string): Promise<Job> {
  if (submission.Format === "hcl2") {
    const body = { JobHCL: submission.Source, Variables: submission.Variables, VariableFlags: submission.VariableFlags };
    return call<Job>("POST", withQuery("/v1/jobs/parse", { namespace: space }), body);
  }
  try {
    const value = JSON.parse(submission.Source);
    return value.Job ?? value;
  } catch (error) {
    throw new Error(`JSON is not valid: ${messageOf(error)}`);
  }
}

async function makePlan(draft: Draft): Promise<void> {
  // An empty field keeps the default, unless the job was run with an empty value.
  const given = variableNames(draft).filter((name) => draft.variables[name] || draft.original?.variables[name] === "");
  const submission: Submission = {
    Source: draft.source,
    Format: draft.source.trimStart().startsWith("{") ? "json" : "hcl2",
    Variables: draft.variableFile,
    VariableFlags: Object.fromEntries(given.map((name) => [name, draft.variables[name]])),
  };
  // Parsing needs a right in some namespace, and the job may name its own.
  const written = /^\s*namespace\s*=\s*"([\w-]+)"/m.exec(draft.source)?.[1];
  const space = draft.origin?.Namespace ?? concreteNamespace();
  draft.failure = draft.errors = undefined;
  try {
    const parsed = await parse(submission, written ?? space);
    const job = { ...parsed, ID: parsed.ID ?? parsed.Name, Namespace: parsed.Namespace || space };
    if (!job.ID) throw new Error("The job has no ID.");
    showRegionOf(job);
    const plan = await call<Plan>("POST", jobRoute(job, "/plan"), { Job: job, Diff: true });
    draft.planned = { job, submission, plan, region: region.value };
  } catch (error) {
    draft.failure = messageOf(error);
    draft.errors = lineErrors(draft.failure, draft.source);
  }
}

/** Switches to the region that a job names, so that it is planned, run and shown there. */
function showRegionOf(job: Job): void {
  const named = job.Multiregion?.Regions?.map((each) => each.Name) ?? (job.Region && job.Region !== "global" ? [job.Region] : []);
  const known = live<string[]>("/v1/regions", { isAnonymous: true }).data ?? [];
  if (named.length === 0 || named.includes(region.value || settings.Region)) return;
  if (!known.includes(named[0])) throw new Error(`The job is for region ${named[0]}, which is not known here.`);
  region.value = named[0] === settings.Region ? "" : named[0];
  setParameters({ region: region.value });
}

function planView(draft: Draft, { job, submission, plan }: NonNullable<Draft["planned"]>): JSX.Element {
  async function run(): Promise<void> {
    // The index refuses the job if somebody has changed it since the plan.
    await call("POST", jobRoute(job), { Job: job, Submission: submission, EnforceIndex: true, JobModifyIndex: plan.JobModifyIndex });
    drafts.delete(parameter("edit"));
    navigate(jobPage(job));
    announce(`Registered ${job.ID}.`);
  }
  const preempted = plan.Annotations?.PreemptedAllocs ?? [];
  const isPlaced = Object.keys(plan.FailedTGAllocs ?? {}).length === 0;
  const startsNow = isPlaced && Object.values(plan.WaitReasons ?? {}).every((code) => stepsOfRollout.includes(code));
  const headline = startsNow ? `Everything can be placed, in namespace ${job.Namespace}.` : "Not all of the job would start now.";
  const actions = [
    <Action label="Back to the editor" run={async () => (draft.planned = undefined)} />,
    <Action label="Run" tone="primary" denied={denied(["submit-job", "register-job"], job.Namespace)} run={run} />,
  ];
  return (
    <Page title={`Plan for ${job.ID}`} trail={[["Jobs", "/ui/jobs"]]} actions={actions}>
      <div>{outdated(draft)}</div>
      <Notice tone={startsNow ? "good" : "warning"}>
        {isPlaced ? headline : <PlacementFailures failures={plan.FailedTGAllocs} />}
      </Notice>
      {plan.Warnings && <Notice tone="warning"><div class="lines">{plan.Warnings.trim().replace(/\n+/g, "\n")}</div></Notice>}
      {Object.entries(plan.Annotations?.DesiredTGUpdates ?? {}).map(([group, counts]) => (
        <p>
          Group <strong>{group}</strong>: {Object.keys(changes).filter((kind) => counts[kind] > 0).map((kind) => `${counts[kind]} ${changes[kind]}`).join(", ") || "no change"}.
        </p>
      ))}
      {preempted.length > 0 && (
        <Section title="Preemptions">
          {table({
            rows: preempted,
            empty: "",
            columns: [["Allocation", (each) => <AllocationLink id={each.ID} />], ["Job", (each) => <JobLink job={jobOf(each)} />], ["Group", (each) => each.TaskGroup]],
          })}
        </Section>
      )}
      <Section title="Changes"><DiffView diff={plan.Diff} job={job} isAsWritten={submission.Format === "hcl2"} /></Section>
    </Page>
  );
}

function variablesView(draft: Draft): Content {
  return [
    <h2>Variables</h2>,
    variableNames(draft).map((name) => (
      <Field key={name} label={`var.${name}`} value={draft.variables[name] ?? ""} change={(value) => (draft.variables[name] = value)} />
    )),
    <Field label="Variable file" kind="lines" hint={'Lines of name = "value". A value above overrides them; an empty one keeps the default.'} value={draft.variableFile} change={(value) => (draft.variableFile = value)} />,
  ];
}

export function runPage(): JSX.Element {
  const draft = draftFor(parameter("edit"));
  // A plan says nothing about another region, where Run would go.
  if (draft.planned?.region !== region.value) draft.planned = undefined;
  if (draft.planned) return planView(draft, draft.planned);
  const reload = draft.origin && <Action label="Reload" run={async () => drafts.delete(parameter("edit"))} />;
  const title = draft.origin ? `Edit ${draft.origin.ID}` : "Run a job";
  if (draft.missing !== undefined) {
    return <Page title={title} trail={[["Jobs", "/ui/jobs"]]} actions={reload}>{draft.missing ? <Notice tone="bad">{draft.missing}</Notice> : loaded({}, () => null)}</Page>;
  }
  const open = (event: Event): Promise<void> => attempt(async () => {
    draft.source = (await (event.target as HTMLInputElement).files?.[0]?.text()) ?? draft.source;
  });
  const edit = (text: string): void => {
    draft.source = text;
    redraw();
  };
  const actions = [
    reload,
    <label class="button">Open file<input class="hidden" type="file" onChange={open} /></label>,
    <Action label="Plan" tone="primary" denied={denied(["submit-job", "plan-job"], draft.origin?.Namespace ?? namespace.value)} run={() => makePlan(draft)} />,
  ];
  return (
    <Page title={title} trail={[["Jobs", "/ui/jobs"]]} actions={actions}>
      <div>{outdated(draft)}</div>
      <div>{draft.readsFiles && <Notice tone="warning">The job's source reads files that are not here, so this is the job as JSON. Make your change in the source too, or its next run undoes it.</Notice>}</div>
      <div>{draft.failure && <Notice tone="bad"><pre class="plain">{draft.failure}</pre></Notice>}</div>
      <div class="split">
        <Editor key={parameter("edit")} label="Job source" text={draft.source} errors={draft.errors} change={edit} />
        <div>{variablesView(draft)}</div>
      </div>
    </Page>
  );
}
