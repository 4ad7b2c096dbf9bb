internal import Codec
internal import Model

let nodeDeviceDisable: Command = .init(
  path: ["node", "device", "disable"], arguments: "<node> <device>", summary: "Take a device out of service",
  details: """
    No task starts on the device until it is enabled, even after a reboot. Running
    tasks continue. <device> is an ID from `serai node status`, or a prefix of one.
    """,
  flags: [.value("reason", "text", "Why. It is shown with the device.")], completes: .nodes
) { invocation in
  let device: NodeDevice = try changeDevice("disable", invocation)
  invocation.terminal.print("Device \"\(device.id)\" is disabled. Tasks that run on it continue.")
  return 0
}

let nodeDeviceEnable: Command = .init(
  path: ["node", "device", "enable"], arguments: "<node> <device>", summary: "Return a device to service",
  details: """
    Also ends a quarantine and forgets a GPU's XID errors, so reset the GPU first.
    Exits with 2 if the device is still unhealthy.
    """,
  flags: [.value("reason", "text", "Why. It is written to the node's log.")], completes: .nodes
) { invocation in
  let device: NodeDevice = try changeDevice("enable", invocation)
  let health: String = device.healthy ? " and healthy." : ", but unhealthy: \(device.healthDescription)"
  invocation.terminal.print("Device \"\(device.id)\" is enabled\(health)")
  return device.healthy ? 0 : 2
}

private func changeDevice(_ action: String, _ invocation: Invocation) throws -> NodeDevice {
  guard invocation.arguments.count == 2, !invocation.arguments.contains("") else {
    throw UsageError("give a node and a device ID")
  }

  let node: Identifier = try invocation.node(invocation.arguments[0], .changing).id
  let body: JSONValue = ["Reason": .string(invocation.parsed.value("reason") ?? "")]
  let path: String = "/v1/client/device/\(invocation.arguments[1].pathEncoded)/\(action)"
  return try invocation.client.put(path, ["node_id": node.description], body: body)
}
