// Buttons that change something: the question before, and the result after.
import { Component, h } from "preact";
import { messageOf } from "../core/api";
import { refresh } from "../core/live";
import { redraw } from "../core/redraw";
import { onNavigation, replaceAddress } from "../core/router";
import { Content, Notice } from "./basics";
import { Icon, IconName } from "./icons";
import { Field, FieldStyle, submitting } from "./inputs";

export type Values = Record<string, string>;

export interface FormField extends FieldStyle {
  /** Also its key in `Values`. */
  label: string;
  value?: string;
  /** Whether it applies, given the other fields. */
  when?: (values: Values) => boolean;
}

export interface ActionProps {
  label: string;
  /** Why it cannot be done; the button is then disabled and says so. */
  denied?: string;
  tone?: "primary" | "danger";
  icon?: IconName;
  /** The dialog's heading, if not the same as `label`. */
  heading?: string;
  /** Asked in a dialog first. */
  question?: string;
  /** The dialog's inputs. */
  fields?: FormField[] | (() => Promise<FormField[]>);
  /** Shown above the inputs, and drawn again as they change. It may call `live`. */
  details?: (values: Values) => Content;
  /** The dialog's button, if not the same as `label`. */
  submit?: string;
  /** The page's address names this dialog: it opens at once, and the address becomes this one. */
  opensOver?: string | false;
  /** The dialog has room for code or rows. */
  isWide?: boolean;
  /** Does it. A text that it returns is shown. */
  run: (values: Values) => Promise<unknown>;
  done?: string;
}

interface Form {
  action: ActionProps;
  fields: FormField[];
  values: Values;
  isBusy: boolean;
  /** Escape would throw away what was typed since it was last pressed. */
  isEdited?: boolean;
  error?: string;
}

let form: Form | undefined;
let message: { text: string; tone: string } | undefined;
let messageTimer = 0;
let navigations = 0;

// A dialog must not act on something that is no longer shown.
onNavigation(() => {
  navigations += 1;
  closeDialog();
});

/** Shows a message in the corner for a while. */
export function announce(text: string, tone: string = "good"): void {
  message = { text, tone };
  clearTimeout(messageTimer);
  messageTimer = setTimeout(dismiss, tone === "good" ? 5000 : 15_000);
  redraw();
}

function dismiss(): void {
  message = undefined;
  redraw();
}

/** Runs work that has no dialog to show its failure in. */
export async function attempt(work: () => Promise<unknown>): Promise<void> {
  try {
    await work();
  } catch (error) {
    announce(messageOf(error), "bad");
  }
  redraw();
}

async function perform(action: ActionProps, values: Values): Promise<void> {
  const result = await action.run(values);
  const text = typeof result === "string" ? result : action.done;
  if (text) announce(text);
  refresh();
}

async function begin(action: ActionProps): Promise<void> {
  if (action.denied) return announce(action.denied, "warning");
  if (!action.question) return perform(action, {});
  const began = navigations;
  const fields = typeof action.fields === "function" ? await action.fields() : action.fields ?? [];
  if (navigations !== began) return;
  const values = Object.fromEntries(fields.map((field) => [field.label, field.value ?? field.options?.[0] ?? ""]));
  form = { action, fields, values, isBusy: false };
}

async function submit(current: Form): Promise<void> {
  current.isBusy = true;
  redraw();
  try {
    await perform(current.action, current.values);
    if (form === current) closeDialog();
  } catch (error) {
    current.error = messageOf(error);
    if (form !== current) announce(current.error, "bad");
  }
  current.isBusy = false;
  redraw();
}

export function Action(action: ActionProps): JSX.Element {
  if (action.opensOver && !action.denied) {
    replaceAddress(action.opensOver);
    void attempt(() => begin(action));
  }
  // The second click of a double click would launch a job twice.
  const press = (event: MouseEvent): unknown => event.detail <= 1 && attempt(() => begin(action));
  // Unlike `disabled`, this leaves the reason within reach of keyboards and fingers.
  return (
    <button type="button" class={action.tone} aria-disabled={action.denied ? "true" : undefined} title={action.denied} onClick={press}>
      {action.icon && <Icon name={action.icon} />}{action.label}
    </button>
  );
}

/** Closes the open dialog, which gives the focus back to where it was. */
function closeDialog(): void {
  document.querySelector<HTMLDialogElement>("dialog[open]")?.close();
  form = undefined;
  redraw();
}

class Dialog extends Component<{ current: Form }, unknown> {
  componentDidMount(): void {
    (this.base as HTMLDialogElement).showModal();
  }

  render(): JSX.Element {
    const { current } = this.props;
    const { action, fields, values } = current;
    function onCancel(event: Event): void {
      if (!current.isEdited || !event.cancelable) return closeDialog();
      event.preventDefault();
      [current.isEdited, current.error] = [false, "Your changes are not saved. Press Escape again to discard them."];
      redraw();
    }
    function change(field: FormField, value: string): void {
      if (field.control && value !== values[field.label]) current.isEdited = true;
      values[field.label] = value;
    }
    const heading = action.heading ?? action.label;
    return (
      <dialog aria-label={heading} class={action.isWide ? "wide" : undefined} {...{ onCancel }}>
        <form onSubmit={submitting(() => submit(current))}>
          <h2>{heading}</h2>
          <p>{action.question}</p>
          {action.details && <div key="details">{action.details(values)}</div>}
          {fields.filter((field) => field.when?.(values) ?? true).map((field) => (
            <Field {...field} key={field.label} value={values[field.label]} change={(value) => change(field, value)} />
          ))}
          <footer>
            <div>{current.error && <Notice tone="bad">{current.error}</Notice>}</div>
            <div class="actions">
              <button type="button" onClick={closeDialog}>Cancel</button>
              <button type="submit" class={action.tone ?? "primary"} disabled={current.isBusy}>{action.submit ?? action.label}</button>
            </div>
          </footer>
        </form>
      </dialog>
    );
  }
}

export function Overlays(): JSX.Element {
  return (
    <div>
      <div class="toasts" role="status">
        {message && <div class={`notice ${message.tone}`}>{message.text} <button onClick={dismiss} aria-label="Dismiss">×</button></div>}
      </div>
      {form && <Dialog current={form} />}
    </div>
  );
}
