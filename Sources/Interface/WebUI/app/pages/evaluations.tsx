// The scheduler's evaluations.
import { h } from "preact";
import { Badge, JobLink, loaded, Page } from "../components/basics";
import { Moment } from "../components/events";
import { Select } from "../components/inputs";
import { PlacementFailures } from "../components/placement";
import { ServerPages, table } from "../components/table";
import { withQuery } from "../core/api";
import { shortID } from "../core/format";
import { denied } from "../core/rights";
import { jobOf, parameter, setParameters } from "../core/router";
import { namespace } from "../core/session";
import { Evaluation } from "../core/types";

const pages = new ServerPages();

export function evaluationTable(rows: Evaluation[], paging?: ServerPages): JSX.Element {
  return table({
    rows,
    pages: paging,
    empty: "There are no such evaluations. Finished ones are garbage collected.",
    columns: [
      ["ID", (each) => <code title={each.ID}>{shortID(each.ID)}</code>],
      ["Job", (each) => <JobLink job={jobOf(each)} />],
      ["Status", (each) => <Badge status={each.Status} />],
      ["Triggered by", (each) => each.TriggeredBy],
      ["Created", (each) => <Moment at={each.CreateTime} />, (each) => each.CreateTime],
      ["Result", (each) => [each.StatusDescription, Object.keys(each.FailedTGAllocs ?? {}).length > 0 && <PlacementFailures failures={each.FailedTGAllocs} />]],
    ],
  });
}

export function evaluationsPage(): JSX.Element {
  const [status, prefix] = [parameter("status"), parameter("currentEval")];
  const path = withQuery("/v1/evaluations", { namespace: namespace.value, status, prefix, reverse: true });
  const evaluations = pages.live<Evaluation[]>(path, {
    tables: ["evaluations"],
    denied: denied("read-job", namespace.value),
  });
  return (
    <Page title="Evaluations" actions={prefix && <a href="/ui/evaluations">Show all</a>}>
      <div class="tools">
        <Select label="Status" value={status} options={[["", "Any status"], "pending", "blocked", "complete", "failed", "canceled"]} change={(value) => setParameters({ status: value })} />
      </div>
      {loaded(evaluations, (rows) => evaluationTable(rows, pages))}
      {pages.pager(evaluations.next)}
    </Page>
  );
}
