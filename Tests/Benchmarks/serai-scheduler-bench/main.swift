// Times the scheduler on simulated clusters, with the state and the log as the server uses them. Build it optimised:
// `make bench NAME=scheduler`. Arguments choose rows: a, a2, server, b, c, d, e, f, packing, arrays, dispatches,
// validation, growth (or growth=COUNT, to compare only that count with 100), and gpus=FOLDER, which names the folder of a trace.

let chosen = Set(CommandLine.arguments.dropFirst())
func wants(_ row: String) -> Bool {
  chosen.isEmpty ? !["a2", "server", "arrays", "dispatches"].contains(row) : chosen.contains(row)
}

if wants("b") { try latencyByNodes([100, 1_000, 10_000, 100_000]) }
if wants("c") {
  try largeEvaluation()
  try preemptions(nodes: 10_000)
}
if wants("d") { try nodeFailure(displaced: 1_000, nodes: 5_000) }
if wants("e") { try systemJob(nodes: 10_000) }
if wants("f") { try blockedEvaluations(10_000, nodes: 100) }
if wants("packing") { try binPacking(jobs: 2_000) }
if wants("growth") { try costByCount([100, 1_000, 10_000]) }
for row in chosen where row.hasPrefix("growth=") {
  guard let count = Int(row.dropFirst("growth=".count)), count > 0 else {
    throw BenchError(text: "\(row) names no count")
  }
  try costByCount([100, count])
}
if wants("validation") { try validationCosts() }
// Last, so that the peak memory that it prints is its own.
if wants("a") { try await placementsCommitted(jobs: 1_000, count: 1_000, nodes: 5_000) }
if wants("a2") { try await placementsCommitted(jobs: 2_000, count: 1_000, nodes: 6_100) }
if wants("server") { try await placementsCommittedByAServer(jobs: 1_000, count: 1_000, nodes: 5_000) }
if wants("arrays") { try await backlog(tasks: [1_000, 1_000_000], count: 100) }
if wants("dispatches") { try await backlog(tasks: [1_000, 100_000], count: 1) }
for row in chosen where row.hasPrefix("gpus=") { try await gpusUnderBacklog(traceIn: String(row.dropFirst(5))) }
