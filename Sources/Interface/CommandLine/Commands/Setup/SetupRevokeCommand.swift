internal import HTTP

let setupRevoke: Command = Command(
  path: ["setup", "revoke"], arguments: "<token ID>", summary: "Revoke a join token",
  details: """
    The token admits no further machine. Those that have joined stay until they
    are purged. `setup token` has printed the ID. Needs a management token.
    """
) { invocation in
  let id = try invocation.onlyArgument()
  try invocation.client.remove("/v1/operator/join-token/\(id.pathEncoded)")
  invocation.terminal.print("Revoked the join token \(id).")
  return 0
}
