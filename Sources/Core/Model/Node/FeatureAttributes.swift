extension Node {
  /// Features that every client has. A server of 0.5 uses one only on the nodes that announce it, and nothing else reads them.
  public static let featureAttributes: [String: String] = [
    "client.moves_volumes": "true", "client.prepares_volume_moves": "true", "serai.checkpoint": "true",
    "serai.csi": "true", "serai.disk_orders": "true", "serai.gang_leader": "true", "serai.mesh": "true",
    "serai.network.dns": "true", "serai.network.named": "true", "serai.resize": "true",
    "serai.services.consul": "true", "serai.standby": "1",
  ]
}
