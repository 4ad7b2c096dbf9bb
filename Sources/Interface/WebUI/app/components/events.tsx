// What has happened to tasks, newest first.
import { h } from "preact";
import { epoch, relative } from "../core/format";
import { eventText } from "../core/health";
import { AllocationStub, TaskEvent } from "../core/types";
import { AllocationLink } from "./basics";
import { Column, table } from "./table";

type Row = TaskEvent & { allocation: string; task: string };

const clock = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", second: "2-digit", hour12: false });

/** The time of day, to set beside a log, and how long ago that is. */
export function Moment({ at }: { at: number | string }): JSX.Element {
  const date = new Date(epoch(at));
  return <span><time dateTime={date.toISOString()} title={date.toString()}>{clock.format(date)}</time> <span class="muted ago">({relative(date.getTime())})</span></span>;
}

/** The events of some allocations, or of one task. */
export function eventTable(allocations: AllocationStub[], only?: string): JSX.Element {
  const rows = allocations.flatMap(({ ID, TaskStates }) =>
    Object.entries(TaskStates ?? {}).flatMap(([task, state]) => {
      // An exit is dated by the process, and may come before the time at which its start was noted.
      let time = 0;
      return (state.Events ?? []).map((event): Row => ({ ...event, Time: (time = Math.max(time, event.Time)), allocation: ID, task }));
    }),
  ).filter(({ task }) => only === undefined || task === only).sort((left, right) => left.Time - right.Time);
  const source: Column<Row>[] = allocations.length > 1 ? [["Allocation", (each) => <AllocationLink id={each.allocation} />]] : [];
  return table({
    rows: [...rows].reverse(),
    empty: "The node has reported nothing yet.",
    columns: [
      ["Time", (each) => <Moment at={each.Time} />, (each) => rows.indexOf(each)],
      ...source,
      ["Task", (each) => each.task],
      ["Event", (each) => each.Type],
      ["Description", eventText],
    ],
  });
}
