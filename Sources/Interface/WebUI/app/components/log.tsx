// Follows a log, with search, pause and colours. The text bypasses the virtual DOM, so that appending keeps the reader's selection.
import { Component, h } from "preact";
import { ANSIReader, Span } from "../core/ansi";
import { APIError, messageOf, request, sleep, withQuery } from "../core/api";
import { counted, sum } from "../core/format";
import { outage } from "../core/live";
import { redraw } from "../core/redraw";
import { parameter, setParameters } from "../core/router";
import { Content, Notice } from "./basics";
import { Search } from "./inputs";

interface Props {
  /** A route that streams plain text. Give it as the key too. */
  path: string;
  /** A task's log is read from its recent past on. An agent's has only what is logged while it is followed. */
  source: "task" | "agent";
  /** More controls, before the search box. */
  tools?: Content;
  /** The path has parameters with which the node searches the log. */
  isFiltered?: boolean;
}

const initialBytes = 256 << 10;
const initialLines = 2000;
const keptCharacters = 1 << 20;
const keptSpans = 20_000;
const shownMatches = 2000;

/** Output that does not change any more, in its colours. */
export function Output({ text }: { text: string }): JSX.Element {
  const spans = new ANSIReader().read(text);
  return <pre class="log tail" tabIndex={0}><span>{spans.map(({ text, look }) => <span style={look}>{text}</span>)}</span></pre>;
}

function element({ text, look }: Span, isMatch: boolean = false): Node | string {
  if (!isMatch && Object.keys(look).length === 0) return text;
  const made = Object.assign(document.createElement(isMatch ? "mark" : "span"), { textContent: text });
  if (!isMatch) Object.assign(made.style, look);
  return made;
}

function lines(spans: Span[]): Span[][] {
  const all: Span[][] = [[]];
  for (const { text, look } of spans) {
    for (const part of text.match(/[^\n]*\n|[^\n]+/g) ?? []) {
      all[all.length - 1].push({ text: part, look });
      if (part.endsWith("\n")) all.push([]);
    }
  }
  return all;
}

function textOf(spans: Span[]): string {
  return spans.map(({ text }) => text).join("");
}

/** A line with its matches marked. A match may run over several spans. */
function marked(line: Span[], pattern: RegExp): (Node | string)[] {
  const rest = line.map((span) => ({ ...span }));
  return textOf(line).split(pattern).flatMap((part, at) => {
    const nodes: (Node | string)[] = [];
    for (let left = part.length; left > 0; ) {
      const text = rest[0].text.slice(0, left);
      nodes.push(element({ text, look: rest[0].look }, at % 2 === 1));
      left -= text.length;
      rest[0].text = rest[0].text.slice(text.length);
      if (rest[0].text === "") rest.shift();
    }
    return nodes;
  });
}

export class LogView extends Component<Props, unknown> {
  private output = document.createElement("pre");
  private spans: Span[] = [];
  private characters = 0;
  /** How many spans are in the document; -1 when it has to be filled anew. */
  private shown = -1;
  private shownSearch = "";
  /** While paused: what stays on the screen, and how many lines have come since. */
  private pause?: { spans: Span[]; lines: number };
  private status = "Loading…";
  private matches = 0;
  private error?: string;
  private timer = 0;
  private connection = new AbortController();

  /** A hidden tab gives its connection back. */
  private restart = (): void => {
    this.connection.abort();
    this.connection = new AbortController();
    if (!document.hidden) void this.follow(this.connection.signal);
  };

  componentDidMount(): void {
    Object.assign(this.output, { className: "log", tabIndex: 0 });
    this.output.setAttribute("aria-label", "Log");
    this.base?.lastElementChild?.append(this.output);
    document.addEventListener("visibilitychange", this.restart);
    this.restart();
  }

  componentDidUpdate(): void {
    if (parameter("search") !== this.shownSearch) this.show();
  }

  componentWillUnmount(): void {
    document.removeEventListener("visibilitychange", this.restart);
    this.connection.abort();
    clearTimeout(this.timer);
    this.output.remove();
  }

  private async follow(signal: AbortSignal): Promise<void> {
    const isTask = this.props.source === "task";
    while (!signal.aborted) {
      try {
        await this.read(signal);
        if (isTask) {
          this.status = this.lastStatus();
          return this.show();
        }
        this.error = undefined;
      } catch (error) {
        if (signal.aborted) return;
        // A proxy cuts a stream that is silent for long; that is no news.
        this.error = error instanceof APIError ? messageOf(error) : undefined;
        if (error instanceof APIError && error.status >= 400 && error.status < 500) {
          this.status = isTask && error.status !== 400 ? "The job's Runs tab keeps the end of logs that are gone." : "";
          return redraw();
        }
      }
      this.status = "Reconnecting…";
      redraw();
      await sleep(2000);
    }
  }

  /** A search also ends at its `until`. */
  private lastStatus(): string {
    if (this.props.isFiltered) return this.spans.length === 0 ? "No line passes the filters." : "No more lines pass the filters.";
    return this.spans.length === 0 ? "This log is empty. The task has ended." : "The task has ended.";
  }

  private async read(signal: AbortSignal): Promise<void> {
    const { path, source, isFiltered } = this.props;
    const start = isFiltered ? { tail: initialLines } : { origin: "end", offset: initialBytes };
    const answer = await request(withQuery(path, source === "task" ? { follow: true, ...start } : {}), { signal });
    const reader = answer.body?.getReader();
    const [decoder, colours] = [new TextDecoder(), new ANSIReader()];
    let isFirst = true;
    this.error = undefined;
    if (isFiltered) this.status = "Following.";
    else if (source === "task") void this.noteIfEmpty(() => isFirst, signal);
    else this.status = this.spans.length === 0 ? "Waiting for the next line. Earlier ones are in the agent's own log." : "Following. Lines logged while this page was away are missing.";
    redraw();
    for (; ; isFirst = false) {
      const piece = await reader?.read();
      if (!piece?.value) return void (isFirst = false);
      // A task's stream repeats what the last one had.
      const isRepeat = isFirst && source === "task" && this.spans.length > 0;
      if (isRepeat) [this.spans, this.characters, this.shown] = [[], 0, -1];
      if (this.spans.length === 0) this.status = "Following.";
      const added = colours.read(decoder.decode(piece.value, { stream: true }));
      if (this.pause && !isRepeat) this.pause.lines += textOf(added).split("\n").length - 1;
      this.keep(added);
      this.timer ||= setTimeout(() => this.show(), 100);
    }
  }

  /** A silent stream may be slow or empty. Only a request that ends tells which. */
  private async noteIfEmpty(isSilent: () => boolean, signal: AbortSignal): Promise<void> {
    await sleep(300);
    if (!isSilent() || signal.aborted) return;
    const end = await request(withQuery(this.props.path, { origin: "end", offset: 1 }), { signal }).then((answer) => answer.text()).catch(() => undefined);
    if (end === "" && isSilent()) this.status = "This log is empty so far. Following.";
    redraw();
  }

  private keep(added: Span[]): void {
    this.spans = this.spans.concat(added);
    this.characters += sum(added, ({ text }) => text.length);
    if (this.characters <= keptCharacters && this.spans.length <= keptSpans) return;
    let first = this.spans.length;
    for (this.characters = 0; first > 0 && this.characters < keptCharacters / 2 && this.spans.length - first < keptSpans / 2; ) {
      this.characters += this.spans[(first -= 1)].text.length;
    }
    [this.spans, this.shown] = [this.spans.slice(first), -1];
  }

  private show(): void {
    const { output } = this;
    const [search, searchBefore] = [parameter("search"), this.shownSearch];
    clearTimeout(this.timer);
    [this.timer, this.shownSearch] = [0, search];
    redraw();
    if (this.pause && search === searchBefore) return;
    const wasAtEnd = search !== searchBefore || output.scrollHeight - output.scrollTop - output.clientHeight < 40;
    const spans = this.pause?.spans ?? this.spans;
    const isAnew = this.shown < 0 || search !== "" || searchBefore !== "";
    const fragment = document.createDocumentFragment();
    for (const node of search ? this.found(spans, search) : spans.slice(isAnew ? 0 : this.shown).map((span) => element(span))) fragment.append(node);
    if (isAnew) output.textContent = "";
    output.append(fragment);
    this.shown = spans.length;
    if (wasAtEnd) output.scrollTop = output.scrollHeight;
  }

  private found(spans: Span[], search: string): (Node | string)[] {
    const pattern = new RegExp(`(${search.replace(/[^\w\s]/g, "\\$&")})`, "i");
    const matching = lines(spans).filter((line) => pattern.test(textOf(line)));
    this.matches = matching.length;
    return matching.slice(-shownMatches).flatMap((line) => marked(line, pattern));
  }

  private togglePause = (): void => {
    const wasPaused = this.pause !== undefined;
    if (wasPaused) [this.pause, this.shown] = [undefined, -1];
    this.show();
    if (wasPaused) this.output.scrollTop = this.output.scrollHeight;
    else this.pause = { spans: this.spans, lines: 0 };
  };

  render({ tools }: Props): JSX.Element {
    const search = parameter("search");
    const found = search && this.status !== "Loading…" ? `${counted(this.matches, "matching line")} in the loaded part. ` : "";
    return (
      <div>
        <div class="tools">
          {tools}
          <Search label="Search the log" value={search} change={(value) => setParameters({ search: value })} />
          <button type="button" onClick={this.togglePause}>{this.pause ? "Resume" : "Pause"}</button>
        </div>
        <div>{this.error && !outage && <Notice tone="bad">{this.error}</Notice>}</div>
        <p class="muted log-status">{found}{this.pause ? `Paused, with ${counted(this.pause.lines, "new line")} waiting.` : this.status}</p>
        <div />
      </div>
    );
  }
}
