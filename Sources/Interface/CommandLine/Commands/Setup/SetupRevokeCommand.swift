internal import Codec
internal import HTTP

let setupRevoke: Command = Command(
  path: ["setup", "revoke"], arguments: "<token or ID>", summary: "Revoke a join token",
  details: """
    The token admits no further machine. Those that have joined stay until they
    are purged. `setup token` has printed the ID. Needs a management token.
    """
) { invocation in
  let argument: String = try invocation.onlyArgument()
  // Only the ID is sent, because paths are logged.
  guard let id = Identifier(argument)?.description ?? invocation.offline.id(ofJoinToken: argument) else {
    throw UsageError("this is neither a whole join token nor the ID that `serai setup token` has printed")
  }
  try invocation.client.remove("/v1/operator/join-token/\(id.pathEncoded)")
  invocation.terminal.print("Revoked the join token \(id).")
  return 0
}
