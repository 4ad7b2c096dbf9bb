// The certificates of the agents' mutual TLS, and the warning before they expire.
import { h } from "preact";
import { Query, withQuery } from "../core/api";
import { counted, epoch } from "../core/format";
import { live } from "../core/live";
import { denied, rights } from "../core/rights";
import { nodePage } from "../core/router";
import { settings } from "../core/session";
import { List } from "../core/types";
import { Badge, Content, Notice, Section, Time } from "./basics";
import { table } from "./table";

interface Certificate {
  Kind: string;
  Name: string;
  NodeID: string;
  NotAfter: string;
  Expiring: boolean;
  Fix: string;
}

const kinds: Record<string, string> = { ca: "CA", cli: "CLI" };
const hasExpired = (certificate: Certificate): boolean => epoch(certificate.NotAfter) < Date.now();

/** The soonest to expire first. None without TLS, or without the right to know. */
function certificates(query: Query = {}): Certificate[] {
  if (settings.ACLEnabled && !rights().data) return [];
  return live<List<Certificate>>(withQuery("/v1/operator/certificates", query), { every: 60_000, denied: denied("node:read") }).data ?? [];
}

export function certificateWarning(): Content {
  const [first, ...others] = certificates({ expiring: true });
  return first && (
    <Notice tone={hasExpired(first) ? "bad" : "warning"}>
      <strong>The {kinds[first.Kind] ?? first.Kind} certificate of {first.Name} {hasExpired(first) ? "expired" : "expires"} <Time at={first.NotAfter} /></strong>
      {others.length > 0 && `, and ${counted(others.length, "more certificate")} must be renewed`}. Start with <code>{first.Fix}</code>, or see <a href="/ui/servers">all certificates</a>.
    </Notice>
  );
}

export function certificateSection(): Content {
  const rows = certificates();
  const state = (each: Certificate): Content => (hasExpired(each) ? <Badge status="expired" tone="bad" /> : <Badge status={each.Expiring ? "expiring" : "valid"} tone={each.Expiring ? "warning" : "good"} />);
  return rows.length > 0 && (
    <Section title="Certificates">
      {table({
        rows,
        empty: "",
        search: (each) => `${each.Name} ${each.Kind}`,
        columns: [
          ["Name", (each) => (each.Kind === "client" && each.NodeID ? <a href={nodePage(each.NodeID)}>{each.Name}</a> : each.Name)],
          ["Kind", (each) => kinds[each.Kind] ?? each.Kind],
          ["State", state],
          ["Expires", (each) => <Time at={each.NotAfter} />],
          ["Renewal", (each) => each.Expiring && <code>{each.Fix}</code>],
        ],
      })}
    </Section>
  );
}
