// A command that runs in a task, over a WebSocket.
import { withQuery } from "./api";
import { fromBase64, toBase64 } from "./format";
import { proxyKey, region, token } from "./session";

interface Frame {
  stdout?: { data?: string } | null;
  stderr?: { data?: string } | null;
  exited?: boolean;
  result?: { exit_code?: number } | null;
}

export interface Ending {
  /** Undefined if the command did not start, or the connection broke. */
  exitCode?: number;
  sentence: string;
}

export class Session {
  private socket: WebSocket;
  /** What is sent before the connection is open is not lost. */
  private unsent: unknown[] = [{ version: 1, auth_token: token.value }];
  /** Proxies close connections that are silent for a minute. */
  private heartbeat = setInterval(() => this.send({}), 10_000);

  constructor(path: string, write: (text: string) => void, ended: (how: Ending) => void) {
    const decoders = { stdout: new TextDecoder(), stderr: new TextDecoder() };
    let exitCode: number | undefined;
    let lost = "The connection failed. Check that the task runs, and that a proxy passes WebSockets and the Host header on.";
    this.socket = new WebSocket(location.origin.replace(/^http/, "ws") + withQuery(path, { ws_handshake: true, region: region.value, proxy_key: proxyKey.value }));
    this.socket.onopen = () => this.unsent.splice(0).forEach((message) => this.send(message));
    this.socket.onmessage = (event) => {
      const frame: Frame = JSON.parse(event.data);
      lost = "The connection to the task was lost.";
      for (const stream of ["stdout", "stderr"] as const) {
        const data = frame[stream]?.data;
        if (data) write(decoders[stream].decode(fromBase64(data), { stream: true }));
      }
      if (frame.exited) exitCode = frame.result?.exit_code ?? 0;
    };
    this.socket.onclose = (event) => {
      clearInterval(this.heartbeat);
      ended({ exitCode, sentence: exitCode === undefined ? event.reason || lost : `The command exited with status ${exitCode}.` });
    };
  }

  send(message: unknown): void {
    if (this.socket.readyState === WebSocket.OPEN) this.socket.send(JSON.stringify(message));
    else if (this.socket.readyState === WebSocket.CONNECTING) this.unsent.push(message);
  }

  /** In pieces, because the agent limits a message's size. */
  type(text: string): void {
    for (const piece of text.match(/[^]{1,8192}/gu) ?? []) this.send({ stdin: { data: toBase64(piece) } });
  }

  /** Ends the command without calling back. */
  close(): void {
    clearInterval(this.heartbeat);
    this.socket.onclose = this.socket.onmessage = null;
    this.socket.close();
  }
}
