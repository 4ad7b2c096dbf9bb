internal import Codec
internal import Model
internal import Scheduler
internal import State
internal import Transport

/// The image tags of a job that have moved. Nodes ask the registries, because they have the credentials and the mirrors.
struct ImageRefresh: Sendable {
  struct Move: Sendable {
    let group: String
    let image: String
    /// Empty if no allocation has reported one.
    let old: String
    let new: String
  }

  private(set) var moves: [Move] = []
  private(set) var warnings: [String] = []

  /// Nothing has moved.
  init() {}

  init(of job: Job, in state: StateReader, asking clients: ConnectedClients) async throws(ServerError) {
    guard job.isLongRunning, job.multiregion == nil else {
      throw ServerError(
        .invalid, "-refresh-images is for service and system jobs of one region: use force_pull in other jobs")
    }
    let stored: StoredJob? = state.job(job.key)
    let all: [StoredAllocation] = state.allocations(ofJob: job.key).map(\.value)
      .filter { !$0.isStandby && $0.job.value.createIndex == stored?.spec.value.createIndex }
      .sorted { ($0.isTerminal ? 0 : 1, $0.createIndex) > ($1.isTerminal ? 0 : 1, $1.createIndex) }
    var answers: [String: String] = [:]
    for group in job.taskGroups where group.count != 0 && !group.containers.isEmpty {
      let own: [StoredAllocation] = all.filter { $0.groupName == group.name }
      guard let found = try await Self.lookUp(group, through: own, state, clients) else {
        warnings.append(
          "the images of group \"\(group.name)\" were not refreshed, because no node could be asked: refresh again when the group runs them"
        )
        continue
      }
      // A tag may move between two questions.
      answers.merge(found) { first, _ in first }
      let recorded: [String: String] = stored?.versions[0].reverted.group(named: group.name)?.pinnedImages ?? [:]
      for (image, new) in answers.filter({ found[$0.key] != nil }).sorted(by: { $0.key < $1.key }) {
        let running: [String] = own.filter { !$0.isTerminal }.compactMap { $0.condition.images[image] }
        let known: [String] = running + [recorded[image] ?? running.first ?? ""]
        if let old = known.first(where: { $0 != new }) {
          moves.append(Move(group: group.name, image: image, old: old, new: new))
        }
      }
    }
    if moves.isEmpty, warnings.isEmpty { warnings.append("no image tag has moved") }
  }

  /// Nil if there is nobody to ask.
  private static func lookUp(
    _ group: TaskGroup, through allocations: [StoredAllocation], _ state: StateReader, _ clients: ConnectedClients
  ) async throws(ServerError) -> [String: String]? {
    var problems: [String] = []
    for allocation in allocations where problems.count < 2 {
      var request: ImageLookupRequest = ImageLookupRequest()
      request.allocation = allocation.id
      request.tasks = group.containers.filter { task in
        allocation.group?.containers.contains { $0.name == task.name && $0.config["image"] == task.config["image"] }
          == true
      }.map(\.name)
      guard !request.tasks.isEmpty, let node = state.node(allocation.nodeID)?.value, node.status == .ready
      else { continue }
      do throws(RPCError) {
        let response: ImageLookupResponse = try await clients.call(
          node: node.id, ImageLookupRequest.method, request, timeout: .seconds(15))
        return response.digests
      } catch {
        if error.code != .notFound { problems.append("node \"\(node.name)\": \(error.message)") }
      }
    }
    guard let problem = problems.first else { return nil }
    throw ServerError(
      .invalid,
      "failed to refresh the images of group \"\(group.name)\", so nothing was changed: \(problem). "
        + "The running task's credentials are used: deploy new ones first")
  }

  /// Ties the moved tags to their new digests. A group keeps the digests that it is tied to, unless it gets new allocations that
  /// ask the registry. In the first edition most do not, and a node's cache may have an older image under the tag.
  func pin(in job: inout Job, after stored: StoredJob?) {
    if let current = stored?.spec.value, current.hasPinnedImages, !job.hasPinnedImages {
      for (index, group) in job.taskGroups.enumerated() {
        guard let before = current.group(named: group.name) else { continue }
        let isReplaced: Bool =
          current.stop == true || UpdateEffect.needsReplacement(group: group.name, old: current, new: job)
        let cached: [JobTask] = group.containers.filter { task in
          !job.hasSafeDefaults && task.config["force_pull"] ?? false == false
            && before.containers.contains { $0.config["image"] == task.config["image"] }
        }
        job.taskGroups[index].pinnedImages = before.pinnedImages.filter { image, _ in
          !isReplaced
            || cached.contains { task in !image.hasSuffix(":latest") && task.mayName(image) }
        }
      }
    }
    for move in moves {
      if let index = job.taskGroups.firstIndex(where: { $0.name == move.group }) {
        job.taskGroups[index].pinnedImages[move.image] = move.new
      }
    }
  }
}

extension TaskGroup {
  fileprivate var containers: [JobTask] { tasks.filter { ContainerOptions.drivers.contains($0.driver) } }
}

extension JobTask {
  /// Whether its `image` may stand for this full name.
  fileprivate func mayName(_ image: String) -> Bool {
    let last: String = String(config["image"]?.stringValue?.split(atASCII: "/").last ?? "")
    return last.contains("}") || image.hasSuffix("/" + last) || image.hasSuffix("/\(last):latest")
  }
}
