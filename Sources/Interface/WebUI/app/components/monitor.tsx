// What an agent logs from now on, at a level of the reader's choice.
import { h } from "preact";
import { Query, withQuery } from "../core/api";
import { denied } from "../core/rights";
import { parameter, setParameters } from "../core/router";
import { Content, refused } from "./basics";
import { Select } from "./inputs";
import { LogView } from "./log";

const levels = ["error", "warn", "info", "debug", "trace"];

/** `agent` has a `node_id` or a `server_id`. */
export function agentLog(agent: Query): Content {
  const refusal = denied("agent:read");
  if (refusal) return refused(refusal);
  const level = levels.find((each) => each === parameter("level")) ?? "info";
  const path = withQuery("/v1/agent/monitor", { ...agent, log_level: level, plain: true });
  return <LogView key={path} path={path} source="agent" tools={<Select label="Level" value={level} options={levels} change={(value) => setParameters({ level: value })} />} />;
}
