internal import Codec
internal import HTTP
internal import Model

/// Writes an inventory into this cluster, each object after those that it refers to. A refused object does not stop the others.
final class Migration {
  /// So many of the fields in which an object differs are named.
  private static let mostPlaces: Int = 6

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
  /// The metadata that a dry run has left out and a real one would have written by now, by node. Nil unsets a key.
  var pendingMetadata: [Identifier: [String: String?]] = [:]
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
  /// - Parameters:
  ///   - isSame: nil if there is no such object here.
  ///   - places: the names of what differs.
  func settle(_ result: inout MigrationResult, isSame: Bool?, in places: [String] = [], write: () throws -> Void) throws
  {
    if isSame == true { return result.status = .unchanged }
    guard isSame == nil || options.overwrites else {
      var seen: Set<String> = []
      let names: [String] = places.filter { seen.insert($0).inserted }
      let rest: String = names.count > Self.mostPlaces ? " and \(names.count - Self.mostPlaces) more" : ""
      let list: String = names.isEmpty ? "" : " in " + names.prefix(Self.mostPlaces).joined(separator: ", ") + rest
      result.obstacles.append("it exists here and differs\(list): -overwrite replaces it")
      return result.status = .kept
    }
    if !options.isDryRun { try write() }
    result.status = options.isDryRun ? .wouldCopy : .copied
  }

  /// The fields in which a record differs from the one that is here.
  static func places<Value: FieldValue>(_ old: Value?, _ new: Value) throws -> [String] {
    guard let old else { return [] }
    let sides: [JSONValue] = try [old, new].map { try JSON.decode(JSONValue.self, from: JSON.encode($0)) }
    let keys: [String] = sides.flatMap { $0.objectValue?.members.map(\.key) ?? [] }
    return keys.filter { sides[0][$0] != sides[1][$0] }
  }

  /// Takes a server's refusal as the obstacles.
  func refuse(_ result: inout MigrationResult, _ error: APIError) {
    result.refuse(error)
    guard error.status == .forbidden, error.text.hasPrefix("Permission denied") else { return }
    result.advise(
      "The token for this cluster lacks a right. Migrate again with a management token in NOMAD_TOKEN.",
      [commands.again])
  }

  /// Has `work` find what becomes of one object, and reports it.
  /// - Parameter canWait: the object is left to a later run, not refused, if a server, a node or a plugin cannot write it now.
  func record(
    _ kind: String, _ name: String, in namespace: String = "", canWait: Bool = false,
    _ work: (inout MigrationResult) throws -> Void
  ) throws {
    var result = MigrationResult(kind: kind, namespace: namespace, name: name)
    do {
      try work(&result)
    } catch let error as APIError where canWait && error.status.rawValue >= 500 {
      result.refuse(error)
      result.leave("This cluster could not do it now, for the reason above. Migrate again.", [commands.again])
    } catch let error as APIError where error.status.rawValue < 500 {
      refuse(&result, error)
    } catch {
      throw CommandFailure("Error copying \(kind) \(name): \(error). Run the command again to continue")
    }
    places[[kind, namespace, name]] = results.count
    results.append(result)
    report(result)
  }

  private func copy(_ given: Variable) throws {
    let path: String = MigrationInventory.variablePath(given.path)
    try record("variable", given.path, in: given.namespace) { result in
      guard !given.items.isEmpty else {
        result.notes.append("it is only a lock, which its holder has to take again here")
        return result.status = .left
      }
      if given.lock != nil { result.notes.append("its lock is left out") }
      let old: Variable? = try target.optional(path, namespace: given.namespace)
      var variable = Variable()
      (variable.namespace, variable.path, variable.items) = (given.namespace, given.path, given.items)
      let keys: [String] = (given.items.entries + (old?.items.entries ?? [])).map(\.key)
      let places: [String] = keys.filter { old?.items[$0] != given.items[$0] }.sorted()
      try settle(&result, isSame: old.map { $0.items == given.items }, in: places) {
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
        $0.leave("Serai has no Sentinel policies. Enforce <its|their> rules where jobs are submitted.")
      }
    }
    for region in inventory.otherRegions {
      try record("region", region) {
        $0.leave(
          "One run copies one region. Migrate <this one|each of these> once it exists here.",
          [commands.migrate(region: region)])
      }
    }
    let gaps: [(what: String, reason: String)] =
      inventory.unread + (inventory.isFiltered ? [("anything else", MigrationInventory.filtering)] : [])
    for (what, reason) in gaps {
      try record("unread", what) { result in
        result.obstacles.append(reason)
        result.leave(
          "Nomad did not give <this|these>, for the reasons above. Migrate again with its management token in "
            + "\(MigrationCommands.tokenVariable).", [commands.again])
      }
    }
  }
}
