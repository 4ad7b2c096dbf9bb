import Codec
import Glibc
import Model
import Replica
import Scheduler
import State

/// Alibaba's `cluster-trace-gpu-v2023` (Weng et al., "Beware of Fragmentation", USENIX ATC 2023). A share of a GPU counts as a
/// whole one, a thousandth of a core as one MHz, and models are not told apart.
struct GPUTrace {
  struct Size {
    let cpu: Int
    let memory: Int
    let gpus: Int

    func holds(_ other: Size) -> Bool { cpu >= other.cpu && memory >= other.memory && gpus >= other.gpus }
  }

  let nodes: [Size]
  let tasks: [(size: Size, seconds: Int)]

  /// The whole cluster would run nearly all tasks at once, so that there would be no backlog.
  private static let nodeStride: Int = 24

  /// - Parameter folder: has `openb_node_list_all_node.csv` and `openb_pod_list_default.csv`.
  init(folder: String) throws {
    func size(_ row: [String: Int], gpus column: String) -> Size {
      Size(cpu: max(row["cpu_milli"] ?? 0, 1), memory: max(row["memory_mib"] ?? 0, 10), gpus: row[column] ?? 0)
    }

    let machines: [[String: Int]] = try Self.numbers(in: folder + "/openb_node_list_all_node.csv")
    let nodes: [Size] = stride(from: 0, to: machines.count, by: Self.nodeStride).map { size(machines[$0], gpus: "gpu") }
    self.nodes = nodes

    tasks = try Self.numbers(in: folder + "/openb_pod_list_default.csv").compactMap { row in
      guard let start = row["scheduled_time"], let end = row["deletion_time"] else { return nil }
      let asked: Size = size(row, gpus: "num_gpu")
      return nodes.contains { $0.holds(asked) } ? (asked, max(end - start, 1)) : nil
    }
  }

  /// The cells that are whole numbers, by column.
  private static func numbers(in path: String) throws -> [[String: Int]] {
    guard let file = fopen(path, "r") else { throw BenchError(text: "cannot open \(path)") }
    defer { fclose(file) }

    var lines: [[String]] = []
    var buffer: [CChar] = .init(repeating: 0, count: 4096)
    while fgets(&buffer, Int32(buffer.count), file) != nil {
      let line: [UInt8] = buffer.prefix { $0 >= 0x20 }.map { UInt8($0) }
      let cells: [ArraySlice<UInt8>] = line.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false)
      lines.append(cells.map { String(decoding: $0, as: UTF8.self) })
    }
    return lines.dropFirst().map { Dictionary(zip(lines[0], $0), uniquingKeysWith: min).compactMapValues { Int($0) } }
  }
}

/// What has become of the GPUs in a replay.
private struct GPUTime {
  /// In GPU-seconds.
  var total: Int = 0
  var allocated: Int = 0
  /// Free on a node that has capacity for a queued job with GPUs. Only a reservation keeps that job out.
  var reserved: Int = 0
  /// Of the jobs with several GPUs, in seconds. Reservations are there to shorten these.
  var waits: [Int] = []

  mutating func pass(seconds: Int, on node: GPUTrace.Size, running: [GPUTrace.Size], queued: [GPUTrace.Size]) {
    let free: GPUTrace.Size = running.reduce(node) {
      GPUTrace.Size(cpu: $0.cpu - $1.cpu, memory: $0.memory - $1.memory, gpus: $0.gpus - $1.gpus)
    }

    total += seconds * node.gpus
    allocated += seconds * (node.gpus - free.gpus)
    if queued.contains(where: { $0.gpus > 0 && free.holds($0) }) { reserved += seconds * free.gpus }
  }

  var summary: String {
    func share(_ part: Int) -> String { decimal(100 * Double(part) / Double(total), 1) }
    let hours: Double = Double(waits.reduce(0, +)) / Double(max(waits.count, 1)) / 3600

    return "\(share(allocated)) % of GPUs allocated under a backlog, \(share(reserved)) % reserved; "
      + "\(waits.count) jobs with several GPUs started, after \(decimal(hours, 1)) h on average"
  }
}

/// The share of GPUs that are allocated, over time, while batch jobs are queued.
func gpusUnderBacklog(traceIn folder: String) async throws {
  let trace: GPUTrace = try .init(folder: folder)
  print("\(trace.tasks.count) tasks on \(trace.nodes.count) nodes with \(trace.nodes.map(\.gpus).reduce(0, +)) GPUs")

  // The ranking looks only at devices of the type "gpu", so another type shows how CPU and memory alone would rank.
  for (label, type) in [("packing GPUs", "gpu"), ("packing CPU and memory alone", "accelerator")] {
    let time: GPUTime = try await replay(trace, deviceType: type)
    print("\(label): \(time.summary)")
    fflush(nil)
  }
}

/// Submits the tasks in their order, each as a job, as fast as keeps the queue at one length. Only their ends take time.
private func replay(_ trace: GPUTrace, deviceType: String) async throws -> GPUTime {
  let queueLength: Int = 50
  let folder: String = makeTemporaryFolder()
  defer { removeFolder(folder) }
  var server: SingleServer = try await .init(logIn: folder)
  var random: RandomBits = .init(seed: 3)

  var sizes: [Identifier: GPUTrace.Size] = [:]
  for (number, size) in trace.nodes.enumerated() {
    var registration: NodeRegistration = .init()
    registration.node = makeNode(number, size: size, deviceType: deviceType, random: &random)
    sizes[registration.node.id] = size
    try server.propose(.nodeRegistration(registration))
  }

  var running: [Identifier: (end: Int, size: GPUTrace.Size)] = [:]
  var submitted: Int = 0
  var queuedSince: [Int: Int] = [:]
  var now: Int = 0
  var time: GPUTime = .init()

  while submitted < trace.tasks.count {
    if queuedSince.count < queueLength {
      var registration: JobRegistration = .init()
      registration.job = makeJob(submitted, size: trace.tasks[submitted].size, deviceType: deviceType)
      registration.evaluations = [Evaluation(of: registration.job, because: .jobRegister, random: &random)]
      try server.propose(.jobRegistration(registration))
      queuedSince[submitted] = now
      submitted += 1
    } else {
      guard let (id, next) = running.min(by: { ($0.value.end, $0.key) < ($1.value.end, $1.key) }) else {
        throw BenchError(text: "jobs wait on an empty cluster")
      }

      let queued: [GPUTrace.Size] = queuedSince.keys.map { trace.tasks[$0].size }
      for (node, held) in zip(server.replica.state.columns.ids, server.replica.state.columns.held) {
        guard let size = sizes[node] else { continue }
        time.pass(seconds: next.end - now, on: size, running: held.compactMap { running[$0.id]?.size }, queued: queued)
      }
      now = next.end
      running[id] = nil

      var report: AllocationClientUpdates = .init()
      report.updates = [AllocationStatusChange()]
      report.updates[0].id = id
      report.updates[0].clientStatus = .complete
      try server.propose(.allocationClientUpdates(report))
    }
    try server.turn()

    for held in server.replica.state.columns.held.joined() where running[held.id] == nil {
      guard let job = server.replica.state.reader.allocation(held.id)?.value.jobKey, let number = Int(job.id) else {
        continue
      }
      running[held.id] = (now + trace.tasks[number].seconds, trace.tasks[number].size)

      let since: Int = queuedSince.removeValue(forKey: number) ?? now
      if trace.tasks[number].size.gpus > 1 { time.waits.append(now - since) }
    }
  }
  return time
}

private func makeNode(_ number: Int, size: GPUTrace.Size, deviceType: String, random: inout RandomBits) -> Node {
  var node: Node = makeNode(number, random: &random, devices: true, cpu: Int64(size.cpu), memory: Int64(size.memory))
  node.meta = [:]
  node.nodeResources?.devices[0].type = deviceType
  node.nodeResources?.devices[0].instances = (0..<size.gpus).map { index in
    var instance: NodeDevice = .init()
    instance.id = "\(number)-\(index)"
    instance.healthy = true
    return instance
  }
  if size.gpus == 0 { node.nodeResources?.devices = [] }
  return node
}

private func makeJob(_ number: Int, size: GPUTrace.Size, deviceType: String) -> Job {
  var job: Job = makeJob(String(number), count: 1, cpu: size.cpu, memory: size.memory, Asks(devices: size.gpus))
  if size.gpus > 0 { job.taskGroups[0].tasks[0].resources?.devices[0].name = deviceType }
  return job
}
