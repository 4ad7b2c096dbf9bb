internal import Codec
internal import HTTP
internal import Model

// The commands that exist for both types of volume. They only choose the type.

/// The `type` of a volume.
enum VolumeType: String, CaseIterable {
  case csi, host

  static let flag: Flag = .value(
    "type", "type", "The type of volume: csi or host.", completion: .oneOf(["csi", "host"]))

  /// Nil without `-type`.
  static func chosen(in invocation: Invocation) throws(UsageError) -> VolumeType? {
    guard let text = invocation.parsed.value("type") else { return nil }
    guard let type = VolumeType(rawValue: text) else { throw UsageError("-type is csi or host, not \"\(text)\"") }
    return type
  }
}

private let hostVolumeIDFlag: Flag = .value("id", "id", "Update the host volume with this ID or name.")

let volumeStatus = Command(
  path: ["volume", "status"], arguments: "[volume]", summary: "List volumes, or show one",
  details: """
    Without -type both types are listed, and -json and -t print the CSI volumes.
    With -verbose the list also has the volumes that storage providers report.
    """,
  flags: readFlags + [
    VolumeType.flag, .bool("short", "Show only the volume's own fields."), verboseFlag,
    .value("node", "node", "List the host volumes of this node."),
    .value("node-pool", "pool", "List the host volumes of this node pool."),
  ]
) { invocation in
  try invocation.expectArguments(0...1)
  var type: VolumeType? = try VolumeType.chosen(in: invocation)
  if type == .csi { try invocation.refuse(["node", "node-pool"], for: .csi) }
  if invocation.parsed.value("node") ?? invocation.parsed.value("node-pool") != nil { type = .host }
  guard let prefix = invocation.arguments.first else {
    try listVolumes(of: type, invocation)
    return 0
  }
  switch type ?? typeOfVolume(prefix, invocation) {
  case .csi: try CSIVolumeStatus(invocation).run()
  case .host: try invocation.printHostVolume(prefix)
  }
  return 0
}

private func listVolumes(of type: VolumeType?, _ invocation: Invocation) throws {
  if type == .host { return try invocation.printHostVolumes() }
  if type == nil, !invocation.has("json"), invocation.parsed.value("t") == nil {
    do {
      try invocation.printHostVolumes()
      invocation.terminal.print("")
    } catch let error as APIError where error.status == .forbidden {
      // The token may be for CSI volumes only.
    }
  }
  try CSIVolumeStatus(invocation).run()
}

/// An exact CSI id wins over a host volume, and that over a CSI prefix. The token may be for one type only.
private func typeOfVolume(_ prefix: String, _ invocation: Invocation) -> VolumeType {
  if (try? invocation.csiVolume(prefix, .reading))?.id == prefix { return .csi }
  return (try? invocation.hostVolumes(matching: prefix))?.isEmpty == false ? .host : .csi
}

let volumeInit = Command(
  path: ["volume", "init"], arguments: "[file]", summary: "Write an example volume specification",
  flags: [VolumeType.flag, .bool("json", "Write JSON instead of HCL.")], usesAgent: false
) { invocation in
  try invocation.expectArguments(0...1)
  let isJSON: Bool = invocation.has("json")
  let file: String = invocation.arguments.first ?? (isJSON ? "volume.json" : "volume.hcl")
  switch try VolumeType.chosen(in: invocation) ?? .csi {
  case .csi: try LocalFile.create(file, isJSON ? CSIVolumeSpecification.exampleJSON : CSIVolumeSpecification.exampleHCL)
  case .host: try LocalFile.create(file, isJSON ? HostVolumeSpecification.jsonExample : HostVolumeSpecification.example)
  }
  invocation.terminal.print("Example volume specification written to \(file)")
  return 0
}

let volumeCreate = Command(
  path: ["volume", "create"], arguments: "<file or ->", summary: "Create a volume and register it",
  details: """
    With the ID of a volume that exists, this updates it, and a higher capacity_min
    expands it. Without an ID, a host volume of the same name is returned, or refused
    if its settings differ. A second one of that name needs another node_id.
    """,
  flags: [hostVolumeIDFlag, .bool("detach", "Print only the ID of a host volume."), policyOverrideFlag, verboseFlag],
  completes: .files
) { invocation in
  try putVolume(isCreation: true, invocation)
}

let volumeRegister = Command(
  path: ["volume", "register"], arguments: "<file or ->", summary: "Register a volume that exists, or update one",
  flags: [hostVolumeIDFlag, policyOverrideFlag], completes: .files
) { invocation in
  try putVolume(isCreation: false, invocation)
}

private func putVolume(isCreation: Bool, _ invocation: Invocation) throws -> Int32 {
  let file = try VolumeFile(invocation.onlyArgument())
  switch try file.type {
  case .csi:
    try invocation.refuse(["id"], for: .csi)
    try putCSIVolume(file, isCreation: isCreation, invocation)
  case .host: try invocation.submitHostVolume(file.bytes, name: file.name, isRegistration: !isCreation)
  }
  return 0
}

let volumeDelete = Command(
  path: ["volume", "delete"], arguments: "<volume>", summary: "Delete an unused volume and its data",
  details: """
    The type is csi unless -type says otherwise. The data cannot be brought back:
    save that of a host volume with `volume export` first. Claims on the
    volume go with it. A path that was registered without a plugin keeps its data.
    """,
  flags: [
    VolumeType.flag, csiSecretFlag,
    .bool("force", "Drop the record of a host volume whose node is gone. Data may stay there."),
  ]
) { invocation in
  switch try VolumeType.chosen(in: invocation) ?? .csi {
  case .csi:
    try invocation.refuse(["force"], for: .csi)
    try deleteCSIVolume(invocation)
  case .host:
    try invocation.refuse(["secret"], for: .host)
    try invocation.deleteHostVolume(invocation.onlyArgument())
  }
  return 0
}

extension Invocation {
  /// Refuses flags that are for the other type of volume.
  fileprivate func refuse(_ flags: [String], for type: VolumeType) throws(UsageError) {
    for flag in flags where parsed.value(flag) != nil {
      throw UsageError("-\(flag) is not for \(type.rawValue) volumes")
    }
  }
}
