// The servers, with the health of Raft.
import { h } from "preact";
import { Badge, Content, loaded, Notice, Page, Section } from "../components/basics";
import { keyValueTable, table } from "../components/table";
import { encoded } from "../core/api";
import { counted, duration, hostAndPort } from "../core/format";
import { live } from "../core/live";
import { serverHealth } from "../core/queries";
import { denied } from "../core/rights";
import { ServerHealth } from "../core/types";

interface Member {
  Name: string;
  Addr: string;
  Port: number;
  Status: string;
  Tags: Record<string, string>;
}

function raft({ Healthy, FailureTolerance, Servers }: ServerHealth): Content {
  const tolerance = FailureTolerance > 0
    ? `The cluster survives the loss of ${counted(FailureTolerance, "more server")}.`
    : "The cluster stops if it loses a server; three healthy voters survive the loss of one.";
  return [
    <Notice tone={Healthy ? "good" : "bad"}>{Healthy ? "All servers are healthy." : "Not all servers are healthy."} {tolerance}</Notice>,
    table({
      rows: Servers,
      empty: "The leader knows no servers.",
      columns: [
        ["Server", (server) => [server.Name, " ", server.Leader && <Badge status="leader" />]],
        ["Health", (server) => <Badge status={server.Healthy ? "healthy" : "unhealthy"} />],
        ["Address", (server) => server.Address],
        ["Voter", (server) => (server.Voter ? "yes" : "no")],
        ["Last contact", ({ LastContact }) => (typeof LastContact === "number" ? duration(LastContact / 1e6) : LastContact)],
        ["Term", (server) => server.LastTerm],
        ["Index", (server) => server.LastIndex],
      ],
    }),
  ];
}

export function serversPage([name]: string[]): JSX.Element {
  const members = live<{ Members: Member[] }>("/v1/agent/members", { every: 5000, denied: denied("node:read") });
  const chosen = members.data?.Members.find((member) => member.Name === name);
  return (
    <Page title="Servers">
      <Section title="Raft">{loaded(serverHealth(), raft)}</Section>
      <Section title="Gossip">
        {loaded(members, ({ Members }) => table({
          rows: Members,
          empty: "No server is known. Join one with serai server join.",
          columns: [
            ["Member", (member) => <a href={encoded`/ui/servers/${member.Name}`}>{member.Name}</a>, (member) => member.Name],
            ["Status", (member) => <Badge status={member.Status} />],
            ["Address", (member) => hostAndPort(member.Addr, member.Port)],
            ["Region", (member) => member.Tags.region],
            ["Datacenter", (member) => member.Tags.dc],
            ["Version", (member) => member.Tags.build],
          ],
        }))}
      </Section>
      {chosen && <Section title={`Tags of ${chosen.Name}`}>{keyValueTable(chosen.Tags, "It has no tags.")}</Section>}
    </Page>
  );
}
