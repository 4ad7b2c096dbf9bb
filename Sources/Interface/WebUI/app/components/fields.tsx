// Inputs of dialogs that hold more than a line: rows of keys and values, a choice of several, and code.
import { Component, h } from "preact";
import { redraw } from "../core/redraw";
import { FormField } from "./action";
import { CopyButton } from "./copy";
import { Editor } from "./editor";
import { Icon } from "./icons";
import { IconButton, InputProps, reporting, Search } from "./inputs";

interface Row {
  id: number;
  key: string;
  value: string;
  isShown?: boolean;
  /** Its lines end with CR LF, which a text area turns into LF. */
  hasReturns: boolean;
}

/** The members of a JSON object. A value that is no string stays as it was written, because parsing rounds numbers. */
function members(text: string): [string, string][] {
  JSON.parse(text);
  const found: [string, string][] = [];
  let [depth, start, key] = [0, 0, ""];
  for (const { 0: mark, index = 0 } of text.matchAll(/"(?:[^"\\]|\\.)*"|[[\]{},:]/g)) {
    if (depth === 1 && ":,}".includes(mark)) {
      const source = text.slice(start, index).trim();
      const value = source.startsWith('"') ? JSON.parse(source) : source;
      if (mark === ":") key = value;
      else if (source !== "") found.push([key, value]);
      start = index + 1;
    }
    if (depth === 0) start = index + 1;
    depth += Number("{[".includes(mark)) - Number("}]".includes(mark));
  }
  return found;
}

/** The items of a pasted JSON object or of pasted lines of `key=value`; undefined for any other text. */
function pastedItems(text: string): [string, string][] | undefined {
  if (text.trimStart().startsWith("{")) {
    try {
      return members(text);
    } catch {
      return undefined;
    }
  }
  const lines = text.split(/\r?\n/).filter((line) => line.trim() !== "" && !line.startsWith("#"));
  if (lines.some((line) => line.indexOf("=") < 1)) return undefined;
  return lines.map((line) => [line.slice(0, line.indexOf("=")).trim(), line.slice(line.indexOf("=") + 1)]);
}

/** Its value is JSON: a list of pairs. */
class Rows extends Component<InputProps & { isSecret: boolean }, unknown> {
  private made = 0;
  private rows: Row[] = (JSON.parse(this.props.value) as [string, string][]).map((pair) => this.row(pair));

  private row([key, value]: [string, string] = ["", ""]): Row {
    return { id: (this.made += 1), key, value, hasReturns: value.includes("\r\n") && !/(^|[^\r])\n/.test(value) };
  }

  private replace(old: Row, rows: Row[]): void {
    this.rows = this.rows.flatMap((row) => (row === old ? rows : [row]));
    this.props.change(JSON.stringify(this.rows.map(({ key, value }) => [key, value])));
    redraw();
  }

  private add = (): void => {
    this.rows.push(this.row());
    redraw();
    queueMicrotask(() => [...(this.base?.querySelectorAll("input") ?? [])].pop()?.focus());
  };

  private line(row: Row, number: number): JSX.Element {
    const { isSecret } = this.props;
    const isMasked = isSecret && !row.isShown;
    const edit = (part: "key" | "value"): ((event: Event) => void) =>
      reporting((text) => this.replace(row, [{ ...row, [part]: row.hasReturns ? text.replace(/\n/g, "\r\n") : text }]));
    const paste = (event: ClipboardEvent): void => {
      const items = row.key + row.value === "" ? pastedItems(event.clipboardData?.getData("text/plain") ?? "") : undefined;
      if (!items?.length) return;
      event.preventDefault();
      this.replace(row, items.map((pair) => this.row(pair)));
    };
    // A spelling checker may send the text elsewhere.
    const plain: Record<string, string> = { autocomplete: "off", autocapitalize: "off", spellCheck: "false" };
    return (
      <div class="row" key={String(row.id)}>
        <input aria-label={`Key ${number}`} placeholder="Key" value={row.key} onInput={edit("key")} onPaste={paste} {...plain} />
        <textarea aria-label={`Value ${number}`} placeholder="Value" class={isMasked && row.value !== "" ? "masked" : undefined} rows={Math.min(row.value.split("\n").length, isMasked ? 2 : 8)} value={row.value} onInput={edit("value")} {...plain} />
        <span>
          {isSecret && <IconButton icon={isMasked ? "show" : "hide"} label={`${isMasked ? "Show" : "Hide"} value ${number}`} press={() => (row.isShown = isMasked)} />}
          {isSecret && <CopyButton text={row.value} what={`value ${number}`} />}
          <IconButton icon="close" label={`Remove row ${number}`} press={() => this.replace(row, [])} />
        </span>
      </div>
    );
  }

  render(): JSX.Element {
    return (
      <div role="group" aria-label={this.props.label}>
        <div>{this.rows.map((row, at) => this.line(row, at + 1))}</div>
        <button type="button" onClick={this.add}><Icon name="plus" />Add row</button>
      </div>
    );
  }
}

/** Read its value with `itemsOf`. */
export function rowsField(label: string, items: Record<string, string> | null | undefined, isSecret: boolean = false): FormField {
  const pairs = Object.entries(items ?? {});
  return {
    label,
    value: JSON.stringify(pairs.length > 0 ? pairs : [["", ""]]),
    hint: "Paste lines of key=value or a JSON object into an empty row's key to add many.",
    control: (input) => <Rows {...input} isSecret={isSecret} />,
  };
}

export function itemsOf(value: string): Record<string, string> {
  const items = new Map<string, string>();
  (JSON.parse(value) as [string, string][]).forEach(([key, text], at) => {
    if (key === "" && text !== "") throw new Error(`Row ${at + 1} has a value but no key.`);
    if (items.has(key)) throw new Error(`Two rows have the key ${key}. Remove or rename one.`);
    if (key !== "") items.set(key, text);
  });
  return Object.fromEntries(items);
}

export interface Option {
  Name: string;
  Description?: string;
}

/** Its value is JSON: a list of names. */
class Picks extends Component<InputProps & { options: Option[] }, unknown> {
  private search = "";

  render(): JSX.Element {
    const { label, value, change, options } = this.props as InputProps & { options: Option[] };
    const picked = picksOf(value);
    const toggle = (name: string): void => change(JSON.stringify(picked.includes(name) ? picked.filter((each) => each !== name) : [...picked, name]));
    const shown = options.filter(({ Name }) => picked.includes(Name) || Name.toLowerCase().includes(this.search.toLowerCase()));
    return (
      <div class={options.some((each) => each.Description) ? "picks" : "picks inline"} role="group" aria-label={label}>
        {options.length > 8 && <Search label={`Find ${label.toLowerCase()}`} value={this.search} change={(text) => (this.search = text)} />}
        {shown.map(({ Name, Description }) => (
          <label class="check" key={Name}>
            <input type="checkbox" aria-label={Name} checked={picked.includes(Name)} onChange={reporting(() => toggle(Name))} />
            <span>{Name} <span class="muted">{Description}</span></span>
          </label>
        ))}
        {shown.length === 0 && <span class="muted">{options.length > 0 ? "None has this name." : "There are none yet."}</span>}
      </div>
    );
  }
}

/** Read its value with `picksOf`. What is picked but no longer offered stays, so that saving drops nothing unseen. */
export function picksField(label: string, offered: Option[], picked: string[], whenGone?: string): FormField {
  const gone = picked.filter((name) => !offered.some(({ Name }) => Name === name)).map((Name) => ({ Name, Description: whenGone }));
  return { label, value: JSON.stringify(picked), control: (input) => <Picks {...input} options={[...offered, ...gone]} /> };
}

export function picksOf(value: string): string[] {
  return JSON.parse(value);
}

export function codeField(label: string, value: string): FormField {
  return { label, value, control: (input) => <Editor label={label} text={input.value} change={input.change} /> };
}
