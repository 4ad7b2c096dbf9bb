// Run records: how a job's tasks ended, also after their allocations are gone.
import { h } from "preact";
import { Badge, Content, Facts, jobLabel, loaded, Section, Time } from "../components/basics";
import { Moment } from "../components/events";
import { aboutTask } from "../components/health";
import { Select } from "../components/inputs";
import { Output } from "../components/log";
import { Column, table } from "../components/table";
import { jobRoute, withQuery } from "../core/api";
import { bytes, duration, epoch, fromBase64, shortID } from "../core/format";
import { exitText } from "../core/health";
import { Live, live } from "../core/live";
import { labelledJobs } from "../core/queries";
import { denied } from "../core/rights";
import { jobPage, parameter, setParameters } from "../core/router";
import { JobName } from "../core/types";

interface Run {
  AllocID: string;
  Task: string;
  Attempt: number;
  Namespace: string;
  JobID: string;
  JobVersion: number;
  NodeName: string;
  StartedAt: string;
  FinishedAt: string;
  Outcome: string;
  ExitCode: number;
  Signal: number;
  Message: string;
  PeakMemoryBytes: number;
  MemoryLimitBytes: number;
  CPUTime: number;
  Stdout: string | null;
  Stderr: string | null;
}

export function jobRuns(job: JobName): Live<Run[]> {
  return live(jobRoute(job, "/runs"), { tables: ["runs"], denied: denied("read-logs", job.Namespace) });
}

function isFailure(run: Run): boolean {
  return run.Outcome !== "succeeded" && run.Outcome !== "stopped";
}

function nameOf(run: Run): string {
  return `${shortID(run.AllocID)}.${run.Task}.${run.Attempt}`;
}

function explanation(run: Run): string {
  if (run.Outcome === "not-started") return run.Message;
  if (run.Outcome === "memory-limit") return `It was killed at its own memory limit of ${bytes(run.MemoryLimitBytes)}. Raise resources.memory.`;
  if (run.Outcome === "host-memory") return `It was killed below its own limit, because ${run.NodeName} ran short of memory.`;
  return `${exitText(run.ExitCode, run.Signal)} ${run.Message}`;
}

function memory(run: Run): string {
  if (run.PeakMemoryBytes === 0) return "";
  return bytes(run.PeakMemoryBytes) + (run.MemoryLimitBytes > 0 ? ` of ${bytes(run.MemoryLimitBytes)}` : "");
}

function wallTime(run: Run): string {
  return epoch(run.StartedAt) > 0 ? duration(epoch(run.FinishedAt) - epoch(run.StartedAt)) : "";
}

function logTail(name: string, encoded: string | null): Content {
  if (!encoded) return null;
  return [<h3>End of {name}</h3>, <Output text={new TextDecoder().decode(fromBase64(encoded))} />];
}

function details(title: string, run: Run, job: JobName): Content {
  return (
    <Section key={nameOf(run)} title={title}>
      <p><Badge status={run.Outcome} /> {aboutTask(run.Task, explanation(run))}</p>
      <Facts
        facts={[
          ["Ended", <Moment at={run.FinishedAt} />], ["Job", jobLabel(job)], ["Version", run.JobVersion],
          ["Allocation", <code>{shortID(run.AllocID)}</code>], ["Node", run.NodeName], ["Attempt", run.Attempt],
          ["Duration", wallTime(run)], ["CPU time", wallTime(run) && duration(run.CPUTime / 1e6)], ["Peak memory", memory(run)],
        ]}
      />
      {logTail("stderr", run.Stderr)}
      {logTail("stdout", run.Stdout)}
    </Section>
  );
}

/** What a task of an allocation wrote last before its latest failure. */
export function lastWords(job: JobName, allocation: string, task: string): Content {
  const run = jobRuns(job).data?.find((each) => each.AllocID === allocation && each.Task === task && isFailure(each));
  return run && [logTail("stderr", run.Stderr), logTail("stdout", run.Stdout)];
}

/** One line about the latest recorded failure: of one version, or without it of any launch. While it matters, with its output. */
export function latestFailure(job: JobName, version: number | undefined, showsOutput: boolean): Content {
  const path = jobRoute(job, "/runs", { logs: false });
  const run = live<Run[]>(path, { tables: ["runs"], denied: denied("read-logs", job.Namespace) }).data?.find(isFailure);
  return run && run.JobVersion === (version ?? run.JobVersion) && [
    <p>Latest failure, <Time at={run.FinishedAt} />: {aboutTask(run.Task, explanation(run))} <a href={`${jobPage(job)}/runs`}>Run record</a></p>,
    showsOutput && lastWords(job, run.AllocID, run.Task),
  ];
}

export function runsTab(job: JobName): Content {
  return loaded(jobRuns(job), (runs) => {
    const chosen = runs.find((run) => nameOf(run) === parameter("run"));
    const failure = runs.find(isFailure);
    const labelled = labelledJobs(runs, job.Namespace);
    const launch: Column<Run>[] = runs.some((run) => run.JobID !== job.ID) ? [["Launch", (run) => jobLabel(labelled(run))]] : [];
    const only = parameter("outcome");
    return [
      chosen ? details("Run", chosen, labelled(chosen)) : failure && details("Latest failure", failure, labelled(failure)),
      <Section title="Recorded runs">
        {table({
          rows: only ? runs.filter(isFailure) : runs,
          empty: "No such run is recorded. A run is recorded when a task ends.",
          search: (run) => `${run.JobID} ${jobLabel(labelled(run))} ${run.AllocID} ${run.Task} ${run.NodeName} ${run.Outcome}`,
          tools: <Select label="Outcome" value={only} options={[["", "Any outcome"], ["failed", "Failures"]]} change={(value) => setParameters({ outcome: value })} />,
          columns: [
            ["Ended", (run) => <a href={withQuery(`${jobPage(job)}/runs`, { run: nameOf(run), outcome: only })}><Time at={run.FinishedAt} /></a>, (run) => epoch(run.FinishedAt)],
            ...launch,
            ["Task", (run) => run.Task],
            ["Version", (run) => run.JobVersion],
            ["Outcome", (run) => <Badge status={run.Outcome} />, (run) => run.Outcome],
            ["Exit", (run) => (run.Signal > 0 ? `signal ${run.Signal}` : run.ExitCode >= 0 && run.ExitCode)],
            ["Duration", wallTime, (run) => wallTime(run) && epoch(run.FinishedAt) - epoch(run.StartedAt)],
            ["CPU time", (run) => wallTime(run) && duration(run.CPUTime / 1e6), (run) => run.CPUTime],
            ["Peak memory", memory, (run) => run.PeakMemoryBytes],
            ["Node", (run) => run.NodeName, (run) => run.NodeName],
          ],
        })}
      </Section>,
    ];
  });
}
