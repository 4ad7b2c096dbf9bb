// A command in a running task, with a terminal.
import { Component, h } from "preact";
import { Action, attempt } from "../components/action";
import { AllocationLink, Content, loaded, notFound, Notice, Page } from "../components/basics";
import { Field, submitting } from "../components/inputs";
import { table } from "../components/table";
import { withQuery } from "../core/api";
import { taskStatus } from "../core/health";
import { clientRoute, jobAllocations } from "../core/queries";
import { redraw } from "../core/redraw";
import { denied } from "../core/rights";
import { jobPage, parameter, splitName, taskPage } from "../core/router";
import { Allocation } from "../core/types";

interface Props {
  allocation: Allocation;
  task: string;
}

/** Splits at spaces outside quotes. */
function words(command: string): string[] {
  return [...command.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)].map((match) => match[1] ?? match[2] ?? match[3]);
}

/** Nothing runs until the user connects, so a link alone starts no command. */
class TerminalView extends Component<Props, unknown> {
  private command = "/bin/sh";
  private status = "";
  private screen?: HTMLElement;
  private close?: () => void;

  private async connect(): Promise<void> {
    const { allocation, task } = this.props;
    const { openTerminal } = await import("../vendor/terminal");
    this.componentWillUnmount();
    if (!this.base) return;
    this.screen = Object.assign(document.createElement("div"), { className: "screen" });
    this.base.lastElementChild?.append(this.screen);
    const path = withQuery(clientRoute(allocation.ID, "exec"), { task, tty: true, command: JSON.stringify(words(this.command)) });
    this.status = "";
    this.close = openTerminal(this.screen, path, (how) => {
      this.status = how;
      redraw();
    });
  }

  componentWillUnmount(): void {
    this.close?.();
    this.close = undefined;
    this.screen?.remove();
  }

  render({ allocation, task }: Props): JSX.Element {
    const state = allocation.TaskStates?.[task];
    const status = state ? taskStatus(allocation, state) : "pending";
    const refusal = denied("alloc-exec", allocation.Namespace) ?? (status === "running" ? undefined : `The task is ${status}.`);
    return (
      <div>
        <form class="tools" onSubmit={submitting(() => refusal ?? attempt(() => this.connect()))}>
          <Field label="Command" value={this.command} change={(value) => (this.command = value)} />
          <Action label="Connect" tone="primary" denied={refusal} run={() => this.connect()} />
        </form>
        <div>{(this.status || refusal) && <Notice tone="quiet">{this.status || refusal}</Notice>}</div>
        <div />
      </div>
    );
  }
}

export function terminalView(allocation: Allocation, task: string): Content {
  return <TerminalView allocation={allocation} task={task} />;
}

/** Nomad's `/ui/exec/JOB/GROUP/TASK`: the running tasks to choose from. */
export function execPage(path: string[]): JSX.Element {
  const [job, [group, task, ...unknown]] = splitName(path);
  if (path.length === 0 || unknown.length > 0) return notFound();
  const allocations = jobAllocations(job);
  return (
    <Page title="Open a terminal" trail={[[job.ID, jobPage(job)]]}>
      {loaded(allocations, (all) => table({
        rows: all
          .filter((each) => each.ID.startsWith(parameter("allocation")) && (!group || each.TaskGroup === group))
          .flatMap((each) => Object.entries(each.TaskStates ?? {}).map(([name, state]) => ({ id: each.ID, node: each.NodeName, name, status: taskStatus(each, state) })))
          .filter(({ name, status }) => status === "running" && (!task || name === task)),
        empty: "No such task is running.",
        columns: [["Task", ({ id, name }) => <a href={`${taskPage(id, name)}/exec`}>{name}</a>], ["Allocation", ({ id }) => <AllocationLink id={id} />], ["Node", ({ node }) => node]],
      }))}
    </Page>
  );
}
