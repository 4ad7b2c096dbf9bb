// A job's versions and its source.
import { h } from "preact";
import { Action } from "../components/action";
import { Badge, Content, loaded, Notice, Section } from "../components/basics";
import { DiffView } from "../components/diff";
import { Editor } from "../components/editor";
import { Moment } from "../components/events";
import { Select } from "../components/inputs";
import { keyValueTable } from "../components/table";
import { call, encoded, jobRoute } from "../core/api";
import { Live, live } from "../core/live";
import { denied } from "../core/rights";
import { parameter, setParameters } from "../core/router";
import { Diff, Job, List, Submission } from "../core/types";
import { revertAction } from "./job-actions";

/** Newest first. Each diff is from the version before, or from `base`. */
export function jobVersions(job: Job, base?: string): Live<{ Versions: Job[]; Diffs: List<Diff> }> {
  return live(jobRoute(job, "/versions", { diffs: true, diff_version: base }), { tables: ["job"] });
}

const serversFields = ["Version", "Stable", "SubmitTime", "JobModifyIndex", "ModifyIndex", "VersionTag"];

function specification(job: Job): string {
  return JSON.stringify(Object.entries(job).filter(([name]) => !serversFields.includes(name)));
}

/** The stable version that `version` says again, if the one just before it never became stable. */
export function returnOf(version: Job, all: Job[]): { origin: Job; undone: Job; isAutomatic: boolean } | undefined {
  const undone = all.find((each) => each.Version === version.Version - 1);
  if (!undone || undone.Stable || undone.Stop) return undefined;
  const origin = all.find((each) => each.Version < undone.Version && each.Stable && specification(each) === specification(version));
  // Only the rollback of a failed deployment keeps the time of the version that it restores.
  return origin && { origin, undone, isAutomatic: origin.SubmitTime === version.SubmitTime && version.SubmitTime < undone.SubmitTime };
}

function tagAction(job: Job, { Version, VersionTag }: Job): JSX.Element {
  const route = (name: string): string => jobRoute(job, encoded`/versions/${name}/tag`);
  const refusal = denied(["submit-job", "tag-job-version"], job.Namespace);
  if (VersionTag) {
    return <Action label="Remove tag" denied={refusal} question={`Remove the tag ${VersionTag.Name}? Version ${Version} may then be dropped like any other.`} run={() => call("DELETE", route(VersionTag.Name))} done="Removed." />;
  }
  return (
    <Action
      label="Tag"
      heading={`Tag version ${Version}`}
      denied={refusal}
      question="A version with a tag is kept, however many follow it."
      fields={[{ label: "Name", required: true }, { label: "Description" }]}
      run={({ Name, Description }) => call("POST", route(Name), { Version, Description })}
      done="Tagged."
    />
  );
}

function versionView(job: Job, version: Job, all: Job[], diff: Diff | undefined): Content {
  const back = returnOf(version, all);
  const isUndone = all.some((each) => each.Version === version.Version + 1 && returnOf(each, all)?.isAutomatic);
  const actions = [tagAction(job, version), version.Version !== job.Version && !version.Stop && revertAction(job, version.Version)];
  return (
    <Section key={String(version.Version)} title={`Version ${version.Version}`} actions={actions}>
      <p>
        {version.Version === job.Version && <Badge status="current" tone="busy" />}
        {version.Stable && <Badge status="stable" tone="good" />}
        {version.Stop && <Badge status="stopped" />}
        {isUndone && <Badge status="rolled back" tone="warning" />}
        {version.VersionTag && [<span class="tag">{version.VersionTag.Name}</span>, version.VersionTag.Description, " "]}
        <span class="muted">
          {back?.isAutomatic
            ? `An automatic rollback to version ${back.origin.Version}, after version ${back.undone.Version} failed.`
            : [back && `The same as version ${back.origin.Version}. `, "Submitted ", <Moment at={version.SubmitTime} />]}
        </span>
      </p>
      {diff && <DiffView diff={diff} job={version} />}
    </Section>
  );
}

export function versionsTab(job: Job): Content {
  return loaded(jobVersions(job), ({ Versions: all }) => {
    const options = all.map(({ Version, VersionTag }): [string, string] => [String(Version), `Version ${Version}${VersionTag ? ` (${VersionTag.Name})` : ""}`]);
    const base = options.find(([number]) => number === parameter("diffVersion"))?.[0];
    return [
      <div class="tools">
        {all.length > 1 && <Select label="Changes since" value={base ?? ""} options={[["", "The version before"], ...options]} change={(value) => setParameters({ diffVersion: value })} />}
      </div>,
      loaded(jobVersions(job, base), ({ Versions, Diffs }) =>
        Versions.map((version, at) => versionView(job, version, Versions, String(version.Version) === base ? undefined : Diffs?.[at])),
      ),
    ];
  });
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
