// A job's versions and its source.
import { h } from "preact";
import { Badge, Content, loaded, Notice, Section } from "../components/basics";
import { DiffView } from "../components/diff";
import { Editor } from "../components/editor";
import { Moment } from "../components/events";
import { Select } from "../components/inputs";
import { keyValueTable } from "../components/table";
import { jobRoute } from "../core/api";
import { Live, live } from "../core/live";
import { parameter, setParameters } from "../core/router";
import { Diff, Job, List, Submission } from "../core/types";
import { revertAction } from "./job-actions";

export function jobVersions(job: Job): Live<{ Versions: Job[]; Diffs: List<Diff> }> {
  return live(jobRoute(job, "/versions", { diffs: true }), { tables: ["job"] });
}

export function versionsTab(job: Job): Content {
  return loaded(jobVersions(job), ({ Versions, Diffs }) =>
    Versions.map((version, at) => (
      <Section title={`Version ${version.Version}`} actions={version.Version !== job.Version && !version.Stop && revertAction(job, version.Version)}>
        <p>
          {version.Version === job.Version && <Badge status="current" tone="busy" />}
          {version.Stable && <Badge status="stable" tone="good" />}
          {version.Stop && <Badge status="stopped" />}
          {version.VersionTag && <Badge status={version.VersionTag.Name} tone="quiet" />}
          <span class="muted">Submitted <Moment at={version.SubmitTime} /></span>
        </p>
        {Diffs?.[at] && <DiffView diff={Diffs[at]} job={version} />}
      </Section>
    )),
  );
}

export function definitionTab(job: Job): Content {
  const view = parameter("view") || "job-spec";
  const json = <Editor key="json" label="Job definition" text={JSON.stringify(job, null, 2)} />;
  const source = ({ Source, Variables, VariableFlags }: Submission): Content => [
    <Editor key="source" label="Job source" text={Source} />,
    Variables && <Section title="Variable file"><pre>{Variables}</pre></Section>,
    Object.keys(VariableFlags ?? {}).length > 0 && <Section title="Variables">{keyValueTable(VariableFlags, "")}</Section>,
  ];
  return [
    <div class="tools">
      <Select label="View" value={view} options={[["job-spec", "Source"], ["full-definition", "Full definition (JSON)"]]} change={(value) => setParameters({ view: value })} />
    </div>,
    view !== "job-spec" ? json : loaded(live<Submission>(jobRoute(job, "/submission", { version: job.Version })), source, [
      <Notice tone="quiet">This version was registered without its source, so this is its JSON.</Notice>,
      json,
    ]),
  ];
}
