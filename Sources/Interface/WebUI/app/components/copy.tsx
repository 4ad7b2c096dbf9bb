// Copying to the clipboard, and secrets that are shown only on request.
import { Component, h } from "preact";
import { redraw } from "../core/redraw";
import { attempt } from "./action";
import { Icon } from "./icons";
import { IconButton } from "./inputs";

/** A page that came over plain HTTP has no `navigator.clipboard`, only the command that copies a selection. */
function copyBySelection(text: string, button: HTMLElement): boolean {
  const field = Object.assign(document.createElement("textarea"), { className: "hidden", value: text || " ", readOnly: true });
  // The field alone would change line ends.
  field.addEventListener("copy", (event) => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  });
  // Beside the button, because nothing outside an open dialog can be selected.
  button.after(field);
  field.select();
  const isCopied = document.execCommand("copy");
  field.remove();
  button.focus();
  return isCopied;
}

/** `what` completes the label: "Copy secret ID". */
export class CopyButton extends Component<{ text: string; what: string; isLabelled?: boolean }, unknown> {
  private timer = 0;

  private async copy(): Promise<void> {
    const { text } = this.props;
    const isWritten = navigator.clipboard && (await navigator.clipboard.writeText(text).then(() => true, () => false));
    if (!isWritten && !copyBySelection(text, this.base as HTMLElement)) throw new Error("The browser refuses to copy. Select the text and copy it yourself.");
    clearTimeout(this.timer);
    this.timer = setTimeout(() => {
      this.timer = 0;
      redraw();
    }, 2000);
  }

  render(): JSX.Element {
    const [icon, label] = this.timer ? ["check" as const, "Copied"] : ["copy" as const, `Copy ${this.props.what}`];
    const press = (): Promise<void> => attempt(() => this.copy());
    return this.props.isLabelled ? <button type="button" onClick={press}><Icon name={icon} />{label}</button> : <IconButton icon={icon} label={label} press={press} />;
  }
}

/** An ID or an address with its button. `shown` stands for a text that is too long. */
export function Copyable({ text, what, shown }: { text: string; what: string; shown?: string }): JSX.Element {
  return <span class="copyable"><code title={shown && text}>{shown ?? text}</code><CopyButton text={text} what={what} /></span>;
}

/** The text is not in the document while it is masked, and the mask does not tell its length. */
export class Secret extends Component<{ text: string; what: string; isShown?: boolean }, unknown> {
  private isShown = this.props.isShown ?? false;

  componentWillReceiveProps({ isShown }: { isShown?: boolean }): void {
    if (isShown !== this.props.isShown) this.isShown = isShown ?? false;
  }

  render(): JSX.Element {
    const { text, what } = this.props;
    return (
      <div class="secret">
        <IconButton icon={this.isShown ? "hide" : "show"} label={`${this.isShown ? "Hide" : "Show"} ${what}`} press={() => (this.isShown = !this.isShown)} />
        <CopyButton text={text} what={what} />
        <pre class="plain">{this.isShown ? text : "••••••••••••"}</pre>
      </div>
    );
  }
}
