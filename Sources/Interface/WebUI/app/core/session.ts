// What the agent has said of itself, and what the user has chosen: token, namespace, region, theme.
import { redraw } from "./redraw";

interface Settings {
  Region: string;
  ACLEnabled: boolean;
  Label: { Text: string; BackgroundColor: string; TextColor: string };
  ConsulURL: string;
  VaultURL: string;
}

export const settings: Settings = JSON.parse(
  decodeURIComponent(document.querySelector('meta[name="serai-settings"]')?.getAttribute("content") ?? ""),
);

/** A value that survives a reload, unless the browser forbids storage. */
export class Stored {
  private current: string;

  constructor(private key: string, private storage: "localStorage" | "sessionStorage", private initial: string = "") {
    this.current = this.read();
    window.addEventListener("storage", (event) => {
      if (event.key !== key) return;
      this.current = this.read();
      redraw();
    });
  }

  get value(): string {
    return this.current;
  }

  set value(value: string) {
    this.current = value;
    redraw();
    try {
      if (value === this.initial) window[this.storage].removeItem(this.key);
      else window[this.storage].setItem(this.key, value);
    } catch {
      // It then lasts as long as the page.
    }
  }

  private read(): string {
    try {
      return window[this.storage].getItem(this.key) ?? this.initial;
    } catch {
      return this.initial;
    }
  }
}

export const token = new Stored("serai.token", "localStorage");
/** What the proxy of `serai ui` has stored, and wants to see in every request; empty without one. */
export const proxyKey = new Stored("serai.proxy", "localStorage");
export const theme = new Stored("serai.theme", "localStorage", "system");
/** "*" stands for all. */
export const namespace = new Stored("serai.namespace", "sessionStorage", "*");
/** Empty for the agent's own. */
export const region = new Stored("serai.region", "sessionStorage");

/** The namespace for new things. */
export function concreteNamespace(): string {
  return namespace.value === "*" ? "default" : namespace.value;
}
