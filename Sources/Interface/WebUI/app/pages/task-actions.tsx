// The commands that a job's tasks name in `action` blocks: the list, and the output of those that were run here.
import { Component, h } from "preact";
import { Action, Values } from "../components/action";
import { AllocationLink, Badge, Content, loaded, Section } from "../components/basics";
import { Moment } from "../components/events";
import { Output } from "../components/log";
import { table } from "../components/table";
import { jobRoute } from "../core/api";
import { Ending, Session } from "../core/exec";
import { commandLine, counted, shortID } from "../core/format";
import { jobAllocations } from "../core/queries";
import { redraw } from "../core/redraw";
import { denied } from "../core/rights";
import { AllocationStub, Job, TaskAction } from "../core/types";

type Listed = TaskAction & { group: string; task: string };

interface Run {
  action: Listed;
  allocation: AllocationStub;
  /** Nanoseconds since 1970. */
  began: number;
  output: string;
  isCut: boolean;
  session: Session;
  ending?: Ending;
}

const keptCharacters = 128 << 10;
/** Browsers open only so many WebSockets. */
const parallelRuns = 50;

export function actionsOf(job: Job): Listed[] {
  return job.TaskGroups.flatMap((group) => group.Tasks.flatMap((task) => (task.Actions ?? []).map((action) => ({ ...action, group: group.Name, task: task.Name }))));
}

class ActionsView extends Component<{ job: Job }, unknown> {
  private runs: Run[] = [];
  private timer = 0;

  componentWillUnmount(): void {
    for (const run of this.runs) run.session.close();
  }

  private start(action: Listed, allocation: AllocationStub): void {
    const write = (text: string): void => {
      run.isCut ||= run.output.length + text.length > keptCharacters;
      run.output = (run.output + text).slice(-keptCharacters);
      if (this.timer) return;
      this.timer = setTimeout(() => {
        this.timer = 0;
        redraw();
      }, 100);
    };
    const path = jobRoute(this.props.job, "/action", { action: action.Name, allocID: allocation.ID, task: action.task, tty: false });
    const session = new Session(path, write, (ending) => {
      run.ending = ending;
      redraw();
    });
    const run: Run = { action, allocation, began: Date.now() * 1e6, output: "", isCut: false, session };
    session.send({ stdin: { close: true } });
    this.runs.unshift(run);
  }

  private button(action: Listed, all: AllocationStub[]): Content {
    const running = all.filter((each) => each.TaskGroup === action.group && each.ClientStatus === "running" && each.TaskStates?.[action.task]?.State === "running");
    const choices = new Map(running.map((each) => [`${shortID(each.ID)} on ${each.NodeName}, version ${each.JobVersion}`, [each]]));
    if (running.length > 1 && running.length <= parallelRuns) choices.set(`All ${counted(running.length, "allocation")}`, running);
    return (
      <Action
        label="Run"
        icon="play"
        denied={denied("alloc-exec", this.props.job.Namespace) ?? (running.length === 0 ? `Task ${action.task} is not running.` : undefined)}
        question={`Run ${action.Name} in task ${action.task}? It is ended if you leave this page.`}
        fields={[{ label: "Allocation", options: [...choices.keys()] }]}
        run={async ({ Allocation }: Values) => choices.get(Allocation)?.forEach((each) => this.start(action, each))}
      />
    );
  }

  private result(run: Run): Content {
    const { action, allocation, ending } = run;
    const isStopped = ending?.sentence === "";
    const stop = async (): Promise<void> => {
      run.session.close();
      run.ending = { sentence: "" };
    };
    return (
      <Section key={allocation.ID + run.began} title={action.Name} actions={!ending && <Action label="Stop action" run={stop} />}>
        <p>
          <Badge status={!ending ? "running" : isStopped ? "stopped" : ending.exitCode === 0 ? "succeeded" : "failed"} tone={ending ? undefined : "busy"} />{" "}
          In <AllocationLink id={allocation.ID} /> on {allocation.NodeName}, <Moment at={run.began} />. {ending?.sentence} {run.isCut && "Only the end of the output is shown."}
        </p>
        {run.output ? <Output text={run.output} /> : ending?.exitCode !== undefined && <p class="muted">It printed nothing.</p>}
      </Section>
    );
  }

  render({ job }: { job: Job }): JSX.Element {
    return (
      <div>
        {loaded(jobAllocations(job), (all) => table({
          rows: actionsOf(job),
          empty: ["This job has no actions. An ", <code>action</code>, " block in a task names a command to run from here."],
          search: (each) => `${each.Name} ${each.group} ${each.task}`,
          columns: [
            ["Action", (each) => <strong>{each.Name}</strong>], ["Group", (each) => each.group], ["Task", (each) => each.task],
            ["Command", (each) => <code>{commandLine([each.Command, ...(each.Args ?? [])])}</code>], ["", (each) => this.button(each, all)],
          ],
        }))}
        {this.runs.map((run) => this.result(run))}
      </div>
    );
  }
}

export function actionsTab(job: Job): Content {
  return <ActionsView job={job} />;
}
