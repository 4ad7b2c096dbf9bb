// The box that finds a job, allocation, node, variable or page by name or ID.
import { Component, h } from "preact";
import { call, messageOf, withQuery } from "../core/api";
import { shortID } from "../core/format";
import { redraw } from "../core/redraw";
import { allocationPage, jobPage, navigate, nodePage, variablePage } from "../core/router";
import { Dictionary, List } from "../core/types";

interface Target {
  kind: string;
  label: string;
  address: string;
}

type Matches<T> = { Matches: Dictionary<List<T>> };

async function search(text: string): Promise<Target[]> {
  const route = (path: string): string => withQuery(path, { namespace: "*" });
  const isID = /^[0-9a-f]{4}[0-9a-f-]*$/.test(text);
  const [named, identified] = await Promise.all([
    call<Matches<{ ID: string; Scope: string[] }>>("POST", route("/v1/search/fuzzy"), { Text: text, Context: "all" }),
    isID ? call<Matches<string>>("POST", route("/v1/search"), { Prefix: text, Context: "all" }) : undefined,
  ]);
  const byName = (kind: string): { ID: string; Scope: string[] }[] => named.Matches?.[kind]?.slice(0, 6) ?? [];
  const byID = (kind: string): string[] => identified?.Matches?.[kind]?.slice(0, 6) ?? [];
  return [
    ...byName("jobs").map(({ ID: name, Scope: [Namespace, ID] }) => ({ kind: `job in ${Namespace}`, label: name === ID ? ID : `${ID} (${name})`, address: jobPage({ ID, Namespace }) })),
    ...byName("nodes").map(({ ID, Scope }) => ({ kind: "node", label: ID, address: nodePage(Scope[0]) })),
    ...byID("nodes").map((id) => ({ kind: "node", label: id, address: nodePage(id) })),
    ...byID("allocs").map((id) => ({ kind: "allocation", label: id, address: allocationPage(id) })),
    ...byID("evals").map((id) => ({ kind: "evaluation", label: id, address: withQuery("/ui/evaluations", { currentEval: id }) })),
    ...byName("vars").map(({ ID, Scope }) => ({ kind: "variable", label: ID, address: variablePage(ID, Scope[0]) })),
    ...byName("allocs").map(({ ID, Scope }) => ({ kind: `allocation ${shortID(Scope[1])}`, label: ID, address: allocationPage(Scope[1]) })),
  ];
}

export class JumpBox extends Component<{ pages: [string, string][] }, unknown> {
  private text = "";
  private found: Target[] = [];
  private note = "";
  private selected = 0;
  private timer = 0;

  componentDidMount(): void {
    document.addEventListener("keydown", (event) => {
      const isTyping = (event.target as Element).closest("input, textarea, select, dialog") !== null;
      if (isTyping || !(event.key === "/" || (event.key === "k" && (event.ctrlKey || event.metaKey)))) return;
      event.preventDefault();
      this.base?.querySelector("input")?.focus();
    });
  }

  private type(text: string): void {
    [this.text, this.found, this.selected] = [text, [], 0];
    this.note = text.trim().length < 2 ? "Type two characters or more." : "Searching…";
    clearTimeout(this.timer);
    if (text.trim().length >= 2) this.timer = setTimeout(() => this.ask(text), 120);
    redraw();
  }

  private async ask(text: string): Promise<void> {
    const result = await search(text.trim()).catch(messageOf);
    if (text !== this.text) return;
    [this.found, this.note] = typeof result === "string" ? [[], result] : [result, "Nothing has this name or ID."];
    redraw();
  }

  private go(target: Target | undefined): void {
    if (!target) return;
    this.type("");
    navigate(target.address);
  }

  private press(event: KeyboardEvent, targets: Target[]): void {
    if (event.key === "Enter") return this.go(targets[this.selected]);
    if (event.key === "Escape") return this.type("");
    if (event.key !== "ArrowDown" && event.key !== "ArrowUp") return;
    event.preventDefault();
    this.selected = (this.selected + targets.length + (event.key === "ArrowDown" ? 1 : -1)) % Math.max(targets.length, 1);
    redraw();
  }

  render({ pages }: { pages: [string, string][] }): JSX.Element {
    const matching = pages.filter(([label]) => label.toLowerCase().startsWith(this.text.toLowerCase()));
    const targets = this.text ? [...matching.map(([label, address]) => ({ kind: "page", label, address })), ...this.found] : [];
    const choose = (target: Target) => (event: Event): void => {
      event.preventDefault();
      this.go(target);
    };
    return (
      <div class="jump">
        <input
          type="search"
          role="combobox"
          placeholder="Jump to… ( / )"
          aria-label="Jump to"
          aria-controls="targets"
          aria-expanded={String(this.text !== "")}
          aria-activedescendant={`target-${this.selected}`}
          value={this.text}
          onInput={(event) => this.type((event.target as HTMLInputElement).value)}
          onKeyDown={(event) => this.press(event, targets)}
        />
        <ul id="targets" role="listbox" hidden={this.text === ""}>
          {targets.map((target, at) => (
            <li id={`target-${at}`} role="option" aria-selected={String(at === this.selected)} onMouseDown={choose(target)}>
              {target.label} <span class="muted">{target.kind}</span>
            </li>
          ))}
          {targets.length === 0 && <li class="muted">{this.note}</li>}
        </ul>
      </div>
    );
  }
}
