// Follows one log of a task. The text bypasses the virtual DOM, so that appending keeps the reader's selection.
import { Component, h } from "preact";
import { APIError, messageOf, request, sleep, withQuery } from "../core/api";
import { counted, withoutEscapes } from "../core/format";
import { redraw } from "../core/redraw";
import { Notice } from "./basics";

interface Props {
  /** The route with task and type. */
  path: string;
  /** Only lines with this text are shown. */
  search: string;
}

const initialBytes = 256 << 10;
const keptCharacters = 1 << 20;
const shownMatches = 2000;

export class LogView extends Component<Props, unknown> {
  private output = document.createElement("pre");
  private text = "";
  private unshown = "";
  private shownSearch = "";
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
    if (this.props.search === this.shownSearch) return;
    this.show(true);
  }

  componentWillUnmount(): void {
    document.removeEventListener("visibilitychange", this.restart);
    this.connection.abort();
    clearTimeout(this.timer);
    this.output.remove();
  }

  private async follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.read(signal);
        this.status = "The task has ended.";
        return redraw();
      } catch (error) {
        if (signal.aborted) return;
        // A proxy cuts a stream that is silent for long; that is no news.
        this.error = error instanceof APIError ? messageOf(error) : undefined;
        const isFinal = error instanceof APIError && error.status >= 400 && error.status < 500;
        this.status = isFinal ? "The job's Runs tab keeps the end of logs that are gone." : "Reconnecting…";
        redraw();
        if (isFinal) return;
        await sleep(2000);
      }
    }
  }

  private async read(signal: AbortSignal): Promise<void> {
    const path = withQuery(this.props.path, { follow: true, origin: "end", offset: initialBytes });
    const reader = (await request(path, { signal })).body?.getReader();
    const decoder = new TextDecoder();
    [this.text, this.error, this.status] = ["", undefined, "Following."];
    this.show(true);
    for (;;) {
      const piece = await reader?.read();
      if (!piece?.value) return;
      this.unshown = (this.unshown + decoder.decode(piece.value, { stream: true })).slice(-keptCharacters);
      this.timer ||= setTimeout(() => this.show(false), 100);
    }
  }

  private show(fromScratch: boolean): void {
    const { output } = this;
    const wasAtEnd = fromScratch || output.scrollHeight - output.scrollTop - output.clientHeight < 40;
    const added = withoutEscapes(this.unshown);
    clearTimeout(this.timer);
    [this.text, this.unshown, this.timer, this.shownSearch] = [this.text + added, "", 0, this.props.search];
    const isTooLong = this.text.length > keptCharacters;
    if (isTooLong) this.text = this.text.slice(-keptCharacters / 2);
    if (this.shownSearch !== "") this.showMatches();
    else if (fromScratch || isTooLong) output.textContent = this.text;
    else output.append(added);
    if (wasAtEnd) output.scrollTop = output.scrollHeight;
    redraw();
  }

  private showMatches(): void {
    const pattern = new RegExp(`(${this.shownSearch.replace(/[^\w\s]/g, "\\$&")})`, "i");
    const lines = this.text.split("\n").filter((line) => pattern.test(line));
    this.matches = lines.length;
    this.output.textContent = "";
    lines.slice(-shownMatches).join("\n").split(pattern).forEach((part, at) => {
      this.output.append(at % 2 === 0 ? part : Object.assign(document.createElement("mark"), { textContent: part }));
    });
  }

  render({ search }: Props): JSX.Element {
    const found = search ? `${counted(this.matches, "matching line")} in the loaded part. ` : "";
    return (
      <div>
        <div>{this.error && <Notice tone="bad">{this.error}</Notice>}</div>
        <p class="muted">{found}{this.text === "" && !this.error && this.status !== "Loading…" && "This log is empty. "}{this.status}</p>
        <div />
      </div>
    );
  }
}
