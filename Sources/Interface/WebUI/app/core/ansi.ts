// The colours in a program's output. Sequences that move the cursor or set a title are dropped.

export interface Look {
  /** CSS colours. */
  color?: string;
  backgroundColor?: string;
  fontWeight?: string;
  fontStyle?: string;
  textDecoration?: string;
  opacity?: string;
}

/** Text of one look. */
export interface Span {
  text: string;
  look: Look;
}

/** For the dark ground that logs have in both themes. */
const basic = [
  "#6b7280", "#f47067", "#57c785", "#d9b44a", "#6cabf5", "#c792ea", "#4fc4cf", "#d4d7dd",
  "#8b93a1", "#ff9a93", "#86e2ab", "#f2d479", "#9bc8ff", "#ddb6f7", "#87e0e8", "#ffffff",
];
const styles: Record<number, Look> = {
  1: { fontWeight: "bold" }, 2: { opacity: "0.7" }, 3: { fontStyle: "italic" }, 4: { textDecoration: "underline" },
  22: { fontWeight: "", opacity: "" }, 23: { fontStyle: "" }, 24: { textDecoration: "" }, 39: { color: "" }, 49: { backgroundColor: "" },
};

/* eslint-disable no-control-regex */
const sequence = /\x1b(?:\[([0-?]*)[ -/]*([@-~])|\][^\x07\x1b\n]*(?:\x07|\x1b\\)?|[ -/]*[0-~])?/g;
const unfinished = /\x1b(?:\[[0-?]{0,64}|\][^\x07\x1b\n]{0,2048}\x1b?|[ -/]?)$/;
/* eslint-enable no-control-regex */

/** One of the 256 numbered colours: the basic ones, a cube, and greys. */
function numbered(number: number): string {
  if (number < 16) return basic[number];
  if (number >= 232) return `rgb(${Array(3).fill(8 + 10 * (number - 232))})`;
  return `rgb(${[36, 6, 1].map((step) => Math.floor((number - 16) / step) % 6).map((level) => level && 55 + 40 * level)})`;
}

function changed(before: Look, parameters: string): Look {
  // In the form with colons, a direct colour has an empty field for its colour space.
  const codes = parameters.replace(/:2::/g, ":2:").split(/[;:]/).map(Number);
  let look = before;
  for (let code = codes.shift(); code !== undefined; code = codes.shift()) {
    const [tens, ones] = [Math.floor(code / 10), code % 10];
    const part = tens === 3 || tens === 9 ? "color" : "backgroundColor";
    if (code === 0) look = {};
    else if (code === 38 || code === 48) look = { ...look, [part]: codes.shift() === 5 ? numbered(codes.shift() ?? 0) : `rgb(${codes.splice(0, 3)})` };
    else if ([3, 4, 9, 10].includes(tens) && ones < 8) look = { ...look, [part]: basic[tens > 4 ? ones + 8 : ones] };
    else look = { ...look, ...styles[code] };
  }
  return look;
}

/** Reads output piece by piece. A piece may end anywhere, also within a sequence. */
export class ANSIReader {
  private look: Look = {};
  private held = "";

  read(piece: string): Span[] {
    const all = this.held + piece;
    this.held = unfinished.exec(all)?.[0] ?? "";
    const parts = all.slice(0, all.length - this.held.length).split(sequence);
    const spans: Span[] = [];
    for (let at = 0; at < parts.length; at += 3) {
      if (parts[at]) spans.push({ text: parts[at], look: this.look });
      if (parts[at + 2] === "m") this.look = changed(this.look, parts[at + 1]);
    }
    return spans;
  }
}
