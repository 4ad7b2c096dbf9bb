// The variables that a job's tasks may read without a policy.
import { h } from "preact";
import { Content, loaded, Time } from "../components/basics";
import { table } from "../components/table";
import { withQuery } from "../core/api";
import { live } from "../core/live";
import { denied, deniedVariable } from "../core/rights";
import { variablePage } from "../core/router";
import { Job } from "../core/types";

interface Place {
  path: string;
  readers: string;
}

function places(job: Job): Place[] {
  // A launched job reads its parent's.
  const own = `nomad/jobs/${job.ParentID && job.ID.startsWith(`${job.ParentID}/`) ? job.ParentID : job.ID}`;
  return [
    { path: "nomad/jobs", readers: `every job in namespace ${job.Namespace}` },
    { path: own, readers: "all tasks of this job" },
    ...job.TaskGroups.flatMap((group) => [
      { path: `${own}/${group.Name}`, readers: `the tasks of group ${group.Name}` },
      ...group.Tasks.map((task) => ({ path: `${own}/${group.Name}/${task.Name}`, readers: `task ${task.Name}` })),
    ]),
  ];
}

export function variablesTab(job: Job): Content {
  const namespace = job.Namespace;
  const listed = live<{ Path: string; ModifyTime: number }[] | null>(withQuery("/v1/vars", { namespace, prefix: "nomad/jobs" }), {
    tables: ["variables"],
    denied: denied("variables:list", namespace),
  });
  function absent(path: string): Content {
    if (!/^[\w~/-]{1,128}$/.test(path)) return <span class="muted">No variable can have this path.</span>;
    const refusal = deniedVariable("list", namespace, path);
    if (refusal) return <span class="muted">{refusal}</span>;
    return [<span class="muted">Not set. </span>, !deniedVariable("write", namespace, path) && <a href={withQuery("/ui/variables/new", { path, namespace })}>Create</a>];
  }
  return loaded(listed, (all) => {
    const times = new Map((all ?? []).map((each) => [each.Path, each.ModifyTime]));
    return [
      <p class="muted">The job's tasks may read the variables at these paths. A policy that is attached to the job can grant others.</p>,
      table({
        rows: places(job),
        empty: "",
        search: ({ path }) => path,
        columns: [
          ["Path", ({ path }) => (times.has(path) ? <a href={variablePage(path, namespace)}>{path}</a> : path)],
          ["Read by", ({ readers }) => readers],
          ["Modified", ({ path }) => (times.has(path) ? <Time at={times.get(path)} /> : absent(path)), ({ path }) => times.get(path) ?? ""],
        ],
      }),
    ];
  });
}
