extension Node {
  /// Features that every client has. A server uses one that an older client may lack only on the nodes that announce it.
  public static let featureAttributes: [String: String] = [
    "client.moves_volumes": "true", "client.prepares_volume_moves": "true", "serai.checkpoint": "true",
    "serai.csi": "true", "serai.disk_orders": "true", "serai.gang_leader": "true", "serai.mesh": "true",
    "serai.network.dns": "true", "serai.network.named": "true", "serai.resize": "true",
    "serai.root_options": "true", "serai.services.consul": "true", "serai.standby": "1",
  ]
}
