internal import Codec
internal import Model

let jobRecoverDisk: Command = .init(
  path: ["job", "recover-disk"], arguments: "<job> <allocation>",
  summary: "Continue an instance from a rescued disk, or an empty one",
  details: """
    After a snapshot is restored, nodes set aside the disks of allocations that the
    servers have forgotten. An instance finds its disk by itself, unless the node
    that had it at the time of the snapshot is gone. The job's status then lists
    the rescued disks by allocation. The one that you choose is copied, and stays.

    With -empty, the allocation is the one that job status lists under Disks.
    """,
  flags: [.bool("empty", "Give up the disk that the allocation has, so that its instance starts without the data.")],
  completes: .jobs
) { invocation in
  try invocation.expectArguments(2...2)
  let job = try invocation.job(invocation.arguments[0], .changing)
  if invocation.has("empty") { return try giveUpDisk(ofJob: job.id, namespace: job.namespace, invocation) }

  let copies = try invocation.client.rescuedDisks(ofJob: job.id, namespace: job.namespace)
  let copy = try invocation.resolve(invocation.arguments[1], .changing, kind: "rescued disk", among: copies) {
    Naming(id: "\($0.id)", detail: $0.nodeName)
  }

  let _: JSONValue = try invocation.client.put(
    "/v1/job/\(job.id.pathEncoded)/recover-disk", ["alloc_id": copy.id.description], body: JSONObject(),
    namespace: job.namespace)
  invocation.terminal.print("\(copy.disk?.instanceName ?? job.id) continues from the disk on node \"\(copy.nodeName)\"")
  return 0
}

private func giveUpDisk(ofJob id: String, namespace: String?, _ invocation: Invocation) throws -> Int32 {
  let disks: [InstanceDisk] = try invocation.client.get("/v1/job/\(id.pathEncoded)/disks", namespace: namespace)
  let disk = try invocation.resolve(invocation.arguments[1], .changing, kind: "disk", among: disks) {
    Naming(id: "\($0.allocID)", detail: $0.instanceName)
  }

  let _: JSONValue = try invocation.client.put(
    "/v1/job/\(id.pathEncoded)/recover-disk", ["alloc_id": disk.allocID.description, "empty": "true"],
    body: JSONObject(), namespace: namespace)
  invocation.terminal.print("\(disk.instanceName) has given up its disk on node \"\(disk.nodeName)\", and starts empty")
  return 0
}

extension APIClient {
  fileprivate func rescuedDisks(ofJob id: String, namespace: String?) throws -> [DataCopy] {
    try get("/v1/job/\(id.pathEncoded)/rescued-disks", namespace: namespace)
  }
}

/// For `job status`: the disks that nodes have set aside, and the command that chooses one.
func printRescuedDisks(of job: Job, _ invocation: Invocation) {
  // Nomad does not have the route.
  let copies = (try? invocation.client.rescuedDisks(ofJob: job.id, namespace: job.namespace)) ?? []
  if copies.isEmpty { return }

  let rows = copies.map { [$0.disk?.instanceName ?? "", $0.nodeName, invocation.shown($0.id), $0.path] }
  let terminal = invocation.terminal
  terminal.print("\n" + terminal.bold("Rescued Disks"))
  terminal.print(Table.columns(["Instance", "Node", "Allocation", "Path"], rows))

  let commandTarget = invocation.commandTarget(job.id, in: job.namespace ?? "default")
  terminal.print(
    "If an instance waits for its disk, choose one with `serai job recover-disk \(commandTarget) <allocation>`")
}
