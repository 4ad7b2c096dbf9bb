// The differences between two versions of a job. Of a block that comes or goes, only what the job sets is shown.
import { Component, h } from "preact";
import { counted } from "../core/format";
import { fieldText, impliedBlocks, isDefault } from "../core/job-fields";
import { redraw } from "../core/redraw";
import { Diff, FieldDiff, Job } from "../core/types";
import { Empty } from "./basics";

interface Line {
  type: string;
  depth: number;
  text: string;
  notes?: string[] | null;
  isDefault?: boolean;
  isBlock?: boolean;
}

const marks: Record<string, string> = { Added: "+", Deleted: "−", Edited: "~" };
/** Fields that tell a block from its siblings, and so go in its title. */
const titles = ["Name", "Label", "DestPath"];

/** The lines of a long text that differ, without those that both begin and end with. */
function textLines({ Old, New }: FieldDiff, depth: number): Line[] {
  const [before, after] = [Old, New].map((text) => (text === "" ? [] : text.split("\n")));
  for (; before.length > 0 && before[0] === after[0]; before.shift()) after.shift();
  for (; before.length > 0 && before[before.length - 1] === after[after.length - 1]; before.pop()) after.pop();
  return [...before.map((text) => ({ type: "Deleted", depth, text })), ...after.map((text) => ({ type: "Added", depth, text }))];
}

function fieldLines(block: string, field: FieldDiff, depth: number): Line[] {
  const line = { type: field.Type, depth, notes: field.Annotations };
  if ((field.Old + field.New).includes("\n")) return [{ ...line, text: `${field.Name}:` }, ...textLines(field, depth + 1)];
  const [[name, before], [, after]] = [fieldText(block, field.Name, field.Old), fieldText(block, field.Name, field.New)];
  return [{ ...line, text: `${name}: ${field.Type === "Edited" ? `${before} → ${after}` : field.Type === "Added" ? after : before}` }];
}

/** `block.field=value` for each value in a job as it was written, in which what is left out is null. */
function writtenValues(value: unknown, block: string): string[] {
  if (Array.isArray(value)) return value.flatMap((each) => writtenValues(each, block.replace(/^TaskGroups$/, "Group").replace(/s$/, "")));
  return Object.entries(value ?? {}).flatMap(([name, each]) => (typeof each === "object" ? writtenValues(each, name) : each ? `${block}.${name}=${each}` : []));
}

function diffLines(root: Diff, jobType: string, written: Set<string>): Line[] {
  function content(diff: Diff, block: string, depth: number, title?: FieldDiff): Line[] {
    const fields = (diff.Fields ?? []).filter((field) => field.Type !== "None" && field !== title).flatMap((field) => {
      const value = field.New || field.Old;
      const isImplied = diff.Type !== "Edited" && isDefault(jobType, block, field.Name, value) && !written.has(`${block}.${field.Name}=${value}`);
      return fieldLines(block, field, depth).map((line) => ({ ...line, isDefault: isImplied }));
    });
    const blocks = (all: Diff[] | null | undefined, kind?: string): Line[] => (all ?? []).flatMap((each) => nested(each, depth, kind));
    return [...fields, ...blocks(diff.Objects), ...blocks(diff.TaskGroups, "Group"), ...blocks(diff.Tasks, "Task")];
  }
  function nested(diff: Diff, depth: number, kind?: string): Line[] {
    const name = diff.Name ?? "";
    if (diff.Type === "None") return [];
    // A list of texts comes as a block of fields that repeat its name.
    if (!kind && diff.Fields?.length && diff.Fields.every((field) => field.Name === name)) return content(diff, name, depth);
    const title = kind || name === "Config" ? undefined : diff.Fields?.find((field) => titles.includes(field.Name) && field.Type === (diff.Type === "Edited" ? "None" : diff.Type));
    const inner = content(diff, kind ?? name, depth + 1, title);
    const text = kind ? `${kind} ${name}` : `${name} ${title?.New || title?.Old || ""}`;
    const isImplied = !kind && impliedBlocks.includes(name) && inner.every((line) => line.isDefault);
    return [{ type: diff.Type, depth, text, notes: diff.Annotations, isDefault: isImplied, isBlock: true }, ...inner];
  }
  return content(root, "Job", 0);
}

interface Props {
  diff: Diff | null;
  job: Job;
  /** The job is as it was written, so what it holds is shown even if it equals a default. */
  isAsWritten?: boolean;
}

export class DiffView extends Component<Props, unknown> {
  private showsDefaults = false;

  private toggle = (): void => {
    this.showsDefaults = !this.showsDefaults;
    redraw();
  };

  render({ diff, job, isAsWritten }: Props): JSX.Element {
    // The parser fills in a template's defaults, and the editor the namespace.
    const written = isAsWritten ? writtenValues(job, "Job").filter((each) => !/^(Template\.|Job\.Namespace=)/.test(each)) : [];
    const all = diff ? diffLines(diff, job.Type ?? "service", new Set(written)) : [];
    const set = all.filter((line) => !line.isDefault);
    if (all.length === 0) return <Empty>Nothing differs.</Empty>;
    return (
      <div>
        <pre class="diff" tabIndex={0}>
          {(this.showsDefaults || set.length === 0 ? all : set).map(({ type, depth, text, notes, isDefault, isBlock }) => (
            <div class={isDefault || (isBlock && type === "Edited") ? "muted" : type.toLowerCase()}>
              {marks[type]} {"  ".repeat(depth)}{text} {notes?.length && diff?.Type !== "Added" ? <em>({notes.join(", ")})</em> : null}
            </div>
          ))}
        </pre>
        {set.length > 0 && set.length < all.length && (
          <button type="button" onClick={this.toggle}>{this.showsDefaults ? "Hide defaults" : `Show ${counted(all.length - set.length, "line")} of defaults`}</button>
        )}
      </div>
    );
  }
}
