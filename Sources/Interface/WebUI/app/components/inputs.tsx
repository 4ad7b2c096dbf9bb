// Form controls. Each shows the value that it is given and reports changes.
import { h } from "preact";
import { redraw } from "../core/redraw";
import { Content } from "./basics";
import { Icon, IconName } from "./icons";

export interface InputProps {
  label: string;
  value: string;
  change: (value: string) => void;
}

export function reporting(change: (value: string) => void): (event: Event) => void {
  return (event) => {
    change((event.target as HTMLInputElement).value);
    redraw();
  };
}

export function Search({ label, value, change }: InputProps): JSX.Element {
  return <input type="search" aria-label={label} placeholder={label} value={value} onInput={reporting(change)} />;
}

export function IconButton({ icon, label, press }: { icon: IconName; label: string; press: () => unknown }): JSX.Element {
  return <button type="button" class="bare" aria-label={label} title={label} onClick={reporting(() => press())}><Icon name={icon} /></button>;
}

/** Options are values, or values with labels. */
type SelectProps = InputProps & { options: (string | [string, string])[] };

/** A selector with its label before it. */
export function Select(props: SelectProps): JSX.Element {
  return <label class="select"><span>{props.label}</span><Choice {...props} /></label>;
}

function Choice({ label, value, change, options }: SelectProps): JSX.Element {
  const pairs = options.map((option) => (typeof option === "string" ? [option, option] : option));
  return (
    <select aria-label={label} onChange={reporting(change)}>
      {pairs.map(([key, text]) => <option value={key} selected={key === value}>{text}</option>)}
    </select>
  );
}

export interface FieldStyle {
  /** A checkbox has the value "true" or "". */
  kind?: "text" | "number" | "password" | "lines" | "checkbox";
  options?: string[];
  /** Offered while typing; other values are taken too. */
  suggestions?: string[];
  hint?: Content;
  required?: boolean;
  /** A control of another kind, which names itself with the label. */
  control?: (input: InputProps) => JSX.Element;
}

/** A control with its label. */
export function Field({ label, value, change, kind = "text", options, suggestions, hint, required, control: custom }: InputProps & FieldStyle): JSX.Element {
  const common = { value, required, "aria-label": label, autocomplete: "off", onInput: reporting(change) };
  if (kind === "checkbox") {
    return (
      <label class="check">
        <input type="checkbox" checked={value !== ""} onChange={reporting(() => change(value ? "" : "true"))} /> {label}
      </label>
    );
  }
  if (custom) return <div class="field"><span>{label}</span>{custom({ label, value, change })}{hint && <small class="muted">{hint}</small>}</div>;
  const list = suggestions && `suggestions-${encodeURIComponent(label)}`;
  let control = <input type={kind} list={list} {...common} />;
  if (kind === "lines") control = <textarea rows={8} {...common} />;
  if (options) control = <Choice label={label} value={value} change={change} options={options} />;
  return (
    <label class="field">
      <span>{label}</span>
      {control}
      {suggestions && <datalist id={list}>{suggestions.map((each) => <option value={each} />)}</datalist>}
      {hint && <small class="muted">{hint}</small>}
    </label>
  );
}

/** A submit handler that keeps the browser from sending the form. */
export function submitting(work: () => unknown): (event: Event) => void {
  return (event) => {
    event.preventDefault();
    work();
  };
}
