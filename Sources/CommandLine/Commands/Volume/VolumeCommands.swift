internal import Codec

let volumeStatus = storageStatus("volume")
let pluginStatus = storageStatus("plugin")

/// Serai's agents have neither; what another one has is shown as its API has it.
private func storageStatus(_ kind: String) -> Command {
  Command(
    path: [kind, "status"], arguments: "[\(kind)]", summary: "Show \(kind)s of the Container Storage Interface",
    details: "There are none in this version, which says so to programs that ask for everything.",
    flags: readFlags + [
      .value("type", "type", "csi, which is all there is.", completion: .oneOf(["csi"])),
      .bool("short", "Accepted for compatibility: there is nothing to leave out."), verboseFlag,
    ]
  ) { invocation in
    try invocation.expectArguments(0...1)
    let type = invocation.parsed.value("type") ?? "csi"
    guard type == "csi" else { throw UsageError("-type is csi, not \"\(type)\"") }
    let path = invocation.arguments.first.map { "/v1/\(kind)/csi/\($0.pathEncoded)" } ?? "/v1/\(kind)s"
    let bytes = try invocation.client.raw(path, ["type": type])
    if try invocation.printedRaw(bytes) { return 0 }
    let found = try JSON.decode(JSONValue.self, from: bytes)
    invocation.terminal.print(invocation.terminal.bold("Container Storage Interface"))
    invocation.terminal.print(found == .array([]) ? "No CSI \(kind)s" : JSON.text(found, pretty: true))
    return 0
  }
}
