// A table that searches, sorts and pages in the browser. Only one page is in the document, however many rows there are.
import { Component, h } from "preact";
import { redraw } from "../core/redraw";
import { Content, Empty } from "./basics";
import { Search } from "./inputs";

/** A heading, the cell of a row, and what to sort by. */
export type Column<T> = [title: string, cell: (row: T) => Content, key?: (row: T) => string | number];

interface Props<T> {
  rows: T[] | null;
  columns: Column<T>[];
  /** Shown when there are no rows. */
  empty: Content;
  /** The text of a row that the search box looks in. */
  search?: (row: T) => string;
  /** More controls beside the search box. */
  tools?: Content;
}

export const pageSize = 25;
const collator = new Intl.Collator("en", { numeric: true });

class TableView<T> extends Component<Props<T>, unknown> {
  private text = "";
  private page = 0;
  private sorted = -1;
  private direction = 1;

  private matching(): T[] {
    const { rows, columns, search } = this.props as Props<T>;
    const words = this.text.toLowerCase().split(" ").filter(Boolean);
    const found = (rows ?? []).filter((row) => words.every((word) => search?.(row).toLowerCase().includes(word)));
    const key = columns[this.sorted]?.[2];
    if (!key) return found;
    return found.sort((left, right) => {
      const [a, b] = [key(left), key(right)];
      return this.direction * (typeof a === "number" ? a - Number(b) : collator.compare(a, String(b)));
    });
  }

  private heading([title, , key]: Column<T>, at: number): JSX.Element {
    const sort = (): void => {
      this.direction = this.sorted === at ? -this.direction : 1;
      this.sorted = at;
      redraw();
    };
    const order = this.direction > 0 ? "ascending" : "descending";
    return <th aria-sort={this.sorted === at ? order : undefined}>{key ? <button onClick={sort}>{title}</button> : title}</th>;
  }

  render({ rows, columns, empty, search, tools }: Props<T>): JSX.Element {
    const found = this.matching();
    const pages = Math.ceil(found.length / pageSize);
    this.page = Math.max(Math.min(this.page, pages - 1), 0);
    const first = this.page * pageSize;
    const shown = found.slice(first, first + pageSize);
    const isSearchable = search && ((rows ?? []).length > 5 || this.text !== "");
    return (
      <div>
        <div class="tools">
          {isSearchable && <Search label="Search" value={this.text} change={(text) => ([this.text, this.page] = [text, 0])} />}
          {tools}
        </div>
        {shown.length === 0 ? (
          <Empty>{this.text ? "Nothing matches. Try fewer words." : empty}</Empty>
        ) : (
          <div class="table">
            <table>
              <thead><tr>{columns.map((column, at) => this.heading(column, at))}</tr></thead>
              <tbody>{shown.map((row) => <tr>{columns.map(([title, cell]) => <td data-label={title}>{cell(row)}</td>)}</tr>)}</tbody>
            </table>
          </div>
        )}
        <Pager
          label={`${first + 1}–${first + shown.length} of ${found.length.toLocaleString("en")}`}
          previous={this.page > 0 ? () => (this.page -= 1) : undefined}
          next={this.page < pages - 1 ? () => (this.page += 1) : undefined}
        />
      </div>
    );
  }
}

export function table<T>(props: Props<T>): JSX.Element {
  return <TableView<T> {...props} />;
}

export function Pager({ label, previous, next }: { label: string; previous?: () => void; next?: () => void }): JSX.Element | null {
  if (!previous && !next) return null;
  const turn = (step?: () => void) => (): void => {
    step?.();
    redraw();
  };
  return (
    <div class="pager">
      <span class="muted">{label}</span>
      <button disabled={!previous} onClick={turn(previous)}>Previous</button>
      <button disabled={!next} onClick={turn(next)}>Next</button>
    </div>
  );
}

/** Pages through a list that the server pages. It starts over when the query changes. */
export class ServerPages {
  private query = "";
  private tokens: string[] = [];

  /** The `next_token` to ask with. */
  token(query: string): string | undefined {
    if (query !== this.query) [this.query, this.tokens] = [query, []];
    return this.tokens[this.tokens.length - 1];
  }

  pager(next: string | undefined): JSX.Element {
    return (
      <Pager
        label={`Page ${this.tokens.length + 1}`}
        previous={this.tokens.length > 0 ? () => this.tokens.pop() : undefined}
        next={next ? () => this.tokens.push(next) : undefined}
      />
    );
  }
}

export function keyValueTable(values: Record<string, string> | null, empty: string): JSX.Element {
  return table({
    rows: Object.entries(values ?? {}).sort(),
    empty,
    search: (pair) => pair.join(" "),
    columns: [["Key", ([key]) => <code>{key}</code>], ["Value", ([, value]) => value]],
  });
}
