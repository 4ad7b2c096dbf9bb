internal import ClientConfig
public import Codec
internal import Linux
internal import Model
internal import ServerConnection

/// A node's identity is its registration: the servers accept its id and secret, and heartbeats keep that valid.
extension Client {
  /// The registration in the claims of Nomad's node identity, without the secret; nil until servers have accepted the node.
  public var identityClaims: JSONObject? {
    get async {
      guard let (id, node, time) = await servers?.acceptance, let heartbeat = await servers?.heartbeat else {
        return nil
      }
      let second: Int64 = 1_000_000_000
      let lastBeat: Int64 = Clock.realtimeNanoseconds - (Clock.monotonicNanoseconds - heartbeat.at)
      var claims: JSONObject = [
        "aud": "nomadproject.io", "exp": .int(lastBeat / second + heartbeat.ttl.count / second),
        "iat": .int(time / second),
        "jti": .string("\(id)"), "nbf": .int(time / second), "nomad_node_datacenter": .string(node.datacenter),
        "nomad_node_id": .string("\(node.id)"), "nomad_node_pool": .string(node.nodePool),
        "sub": .string("node:\(configuration.region):\(node.nodePool):\(node.id):default"),
      ]
      if !node.nodeClass.isEmpty { claims["nomad_node_class"] = .string(node.nodeClass) }
      return claims
    }
  }

  /// Registers the node again.
  /// - Returns: whether the servers accepted it.
  public func renewIdentity() async -> Bool { await servers?.registerAgain() ?? false }
}
