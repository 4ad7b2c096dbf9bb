// A code editor. CodeMirror is loaded when the first one is shown.
import { Component, h } from "preact";
import type { CodeEditor, LineError } from "../vendor/editor";
import { attempt } from "./action";

interface Props {
  label: string;
  text: string;
  /** Without it the text is read-only. */
  change?: (text: string) => void;
  errors?: LineError[];
}

export class Editor extends Component<Props, unknown> {
  private editor?: CodeEditor;

  componentDidMount(): void {
    void attempt(async () => {
      const { CodeEditor } = await import("../vendor/editor");
      if (!this.base) return;
      const change = this.props.change && ((text: string): void => this.props.change?.(text));
      this.editor = new CodeEditor(this.base, this.props.label, change);
    });
  }

  componentDidUpdate(): void {
    this.editor?.show(this.props.text, this.props.errors);
  }

  componentWillUnmount(): void {
    this.base?.replaceChildren();
  }

  render(): JSX.Element {
    return <div class="editor" />;
  }
}
