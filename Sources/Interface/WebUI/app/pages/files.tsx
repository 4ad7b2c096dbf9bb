// The files of an allocation's directory.
import { h } from "preact";
import { Action } from "../components/action";
import { Content, Empty, loaded, Time } from "../components/basics";
import { table } from "../components/table";
import { download, encoded, withQuery } from "../core/api";
import { bytes } from "../core/format";
import { live } from "../core/live";
import { denied } from "../core/rights";
import { Allocation } from "../core/types";

interface FileInfo {
  Name: string;
  IsDir: boolean;
  Size: number;
  FileMode: string;
  ModTime: string;
}

const shownBytes = 256 << 10;

/** `root` is the directory that the page `base` shows, and `path` goes on from there. */
export function filesView(allocation: Allocation, base: string, root: string[], path: string[]): Content {
  const route = (verb: string): string => withQuery(encoded`/v1/client/fs/${verb}/${allocation.ID}`, { path: "/" + [...root, ...path].join("/") });
  const page = (parts: string[]): string => [base, ...parts.map(encodeURIComponent)].join("/");

  function directory(): Content {
    return loaded(live<FileInfo[] | null>(route("ls"), { every: 5000 }), (entries) => table({
      rows: [...(entries ?? [])].sort((left, right) => Number(right.IsDir) - Number(left.IsDir)),
      empty: "This directory is empty.",
      search: (entry) => entry.Name,
      columns: [
        ["Name", (entry) => <a href={page([...path, entry.Name])}>{entry.Name}{entry.IsDir && "/"}</a>, (entry) => entry.Name],
        ["Size", (entry) => !entry.IsDir && bytes(entry.Size), (entry) => entry.Size],
        ["Mode", (entry) => <code>{entry.FileMode}</code>],
        ["Modified", (entry) => <Time at={entry.ModTime} />, (entry) => entry.ModTime],
      ],
    }));
  }

  function file(info: FileInfo): Content {
    const text = live<string>(withQuery(route("readat"), { offset: 0, limit: shownBytes }), { isText: true, every: 5000 });
    return [
      <div class="tools">
        <Action label="Download" icon="download" run={() => download(route("cat"), info.Name)} />
        <span class="muted">{bytes(info.Size)}{info.Size > shownBytes && `, of which the first ${bytes(shownBytes)} are shown`}</span>
      </div>,
      loaded(text, (content) => {
        if (content === "") return <Empty>This file is empty.</Empty>;
        return content.includes("\0") ? <Empty>This is not text. Download it to see it.</Empty> : <pre tabIndex={0}>{content}</pre>;
      }),
    ];
  }

  const info = live<FileInfo>(route("stat"), { every: 5000, denied: denied("read-fs", allocation.Namespace) });
  return [
    <nav class="trail" aria-label="Path">
      {[root[0] ?? "allocation", ...path].map((name, at) => <a href={page(path.slice(0, at))}>{name}</a>)}
    </nav>,
    loaded(info, (found) => (found.IsDir ? directory() : file(found))),
  ];
}
