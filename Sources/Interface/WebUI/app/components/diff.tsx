// The differences between two versions of a job.
import { h } from "preact";
import { Diff } from "../core/types";
import { Empty } from "./basics";

const marks: Record<string, string> = { Added: "+", Deleted: "−", Edited: "~" };

function line(type: string, depth: number, text: string, notes: string[] | null | undefined): JSX.Element {
  return (
    <div class={type.toLowerCase()}>
      {marks[type]} {"  ".repeat(depth)}{text} {notes?.length ? <em>({notes.join(", ")})</em> : null}
    </div>
  );
}

function lines(diff: Diff, depth: number): JSX.Element[] {
  const fields = (diff.Fields ?? []).filter((field) => field.Type !== "None").map((field) => {
    const [before, after] = [JSON.stringify(field.Old), JSON.stringify(field.New)];
    const value = field.Type === "Edited" ? `${before} → ${after}` : field.Type === "Added" ? after : before;
    return line(field.Type, depth, `${field.Name}: ${value}`, field.Annotations);
  });
  function blocks(all: Diff[] | null | undefined, kind: string): JSX.Element[] {
    return (all ?? [])
      .filter((block) => block.Type !== "None")
      .flatMap((block) => [line(block.Type, depth, kind + block.Name, block.Annotations), ...lines(block, depth + 1)]);
  }
  return [...fields, ...blocks(diff.Objects, ""), ...blocks(diff.TaskGroups, "Group "), ...blocks(diff.Tasks, "Task ")];
}

export function DiffView({ diff }: { diff: Diff | null }): JSX.Element {
  const all = diff ? lines(diff, 0) : [];
  return all.length === 0 ? <Empty>Nothing differs.</Empty> : <pre class="diff" tabIndex={0}>{all}</pre>;
}
