internal import Codec
internal import HTTP
internal import Model

/// Writes an inventory into this cluster, each object after those that it refers to. A refused object does not stop the others.
final class Migration {
  let inventory: MigrationInventory
  let target: APIClient
  let options: MigrationOptions
  /// Is told each result as it comes.
  private let report: (MigrationResult) -> Void
  private(set) var results: [MigrationResult] = []
  /// Places in `results`, by kind, namespace and name.
  private var places: [[String]: Int] = [:]
  /// This cluster's nodes that are not down; nil if they may not be read.
  var nodes: [Node]?
  /// Whether a dry run has left out node metadata that a real one would have written by now.
  var hasPendingMetadata: Bool = false
  /// The CSI plugins whose jobs this run has started, or would start.
  var startingPlugins: Set<String> = []

  var commands: MigrationCommands { options.commands }

  init(
    of inventory: MigrationInventory, into target: APIClient, _ options: MigrationOptions,
    report: @escaping (MigrationResult) -> Void
  ) {
    (self.inventory, self.target, self.options, self.report) = (inventory, target, options, report)
  }

  /// - Throws: only if the cluster cannot be asked.
  func run() throws {
    try copySettings()
    try copyACLs()
    for variable in inventory.variables { try copy(variable) }
    try copyNodes()
    for volume in inventory.hostVolumes { try copy(volume) }
    for job in inventory.jobs where job.isPlugin { try copy(job) }
    for volume in inventory.csiVolumes { try copy(volume) }
    for job in inventory.jobs where !job.isPlugin { try copy(job) }
    try reportTheRest()
  }

  func result(_ kind: String, _ name: String, in namespace: String = "") -> MigrationResult? {
    places[[kind, namespace, name]].map { results[$0] }
  }

  /// Whether a dry run has left out an object that a real one would have created by now.
  func isPending(_ kind: String, _ name: String, in namespace: String = "") -> Bool {
    result(kind, name, in: namespace)?.status == .wouldCopy
  }

  /// Decides about an object by what is here already, and writes it unless this is a dry run.
  /// - Parameter isSame: nil if there is no such object here.
  func settle(_ result: inout MigrationResult, isSame: Bool?, write: () throws -> Void) throws {
    if isSame == true { return result.status = .unchanged }
    guard isSame == nil || options.overwrites else {
      result.obstacles.append("it exists here and differs: -overwrite replaces it")
      return result.status = .kept
    }
    if !options.isDryRun { try write() }
    result.status = options.isDryRun ? .wouldCopy : .copied
  }

  /// Has `work` find what becomes of one object, and reports it.
  /// - Parameter canWait: the object is left to a later run, not refused, if this token, a node or a plugin cannot write it now.
  func record(
    _ kind: String, _ name: String, in namespace: String = "", canWait: Bool = false,
    _ work: (inout MigrationResult) throws -> Void
  ) throws {
    var result = MigrationResult(kind: kind, namespace: namespace, name: name)
    do {
      try work(&result)
    } catch let error as APIError where canWait && (error.status == .forbidden || error.status.rawValue >= 500) {
      result.refuse(error)
      result.leave(
        error.status == .forbidden
          ? "The token for this cluster lacks a right. Migrate again with a management token in NOMAD_TOKEN."
          : "This cluster could not do it now, for the reason above. Migrate again.", [commands.again])
    } catch let error as APIError where error.status.rawValue < 500 {
      result.refuse(error)
    } catch {
      throw CommandFailure("Error copying \(kind) \(name): \(error). Run the command again to continue")
    }
    places[[kind, namespace, name]] = results.count
    results.append(result)
    report(result)
  }

  private func copy(_ given: Variable) throws {
    let path: String = MigrationInventory.variablePath(given.path)
    // A lock without items is its holder's to take again.
    guard !given.items.isEmpty else { return }
    try record("variable", given.path, in: given.namespace) { result in
      if given.lock != nil { result.notes.append("its lock is left out") }
      let old: Variable? = try target.optional(path, namespace: given.namespace)
      var variable = Variable()
      (variable.namespace, variable.path, variable.items) = (given.namespace, given.path, given.items)
      try settle(&result, isSame: old.map { $0.items == given.items }) {
        do {
          let _: JSONValue = try target.put(
            path, ["cas": "\(old?.modifyIndex ?? 0)"], body: variable, namespace: given.namespace)
        } catch let error as APIError where error.status == .conflict {
          // That answer holds the variable's items, which must not be printed.
          throw CommandFailure("it is locked, or was changed meanwhile")
        }
      }
    }
  }

  /// What Nomad has or may have, and no run of this kind can copy.
  private func reportTheRest() throws {
    for (kind, name) in inventory.unsupported {
      try record(kind, name) {
        $0.leave("Serai has no quotas or Sentinel policies. Enforce these rules where jobs are submitted.")
      }
    }
    for region in inventory.otherRegions {
      try record("region", region) {
        $0.leave(
          "One run copies one region. Migrate each of the others once it exists here.",
          [commands.migrate(region: region)])
      }
    }
    let gaps: [(what: String, reason: String)] =
      inventory.unread + (inventory.isFiltered ? [("anything else", MigrationInventory.filtering)] : [])
    for (what, reason) in gaps {
      try record("unread", what) { result in
        result.obstacles.append(reason)
        result.leave(
          "Nomad did not give these, for the reasons above. Migrate again with its management token in "
            + "\(MigrationCommands.tokenVariable).", [commands.again])
      }
    }
  }
}
