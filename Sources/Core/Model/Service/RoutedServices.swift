// Services whose tags ask Traefik for requests. It learns of changes late, and its `nomad` provider knows nothing of checks, so
// their tasks outlive their registrations, and their instances are listed only while they pass.

extension Service {
  /// Whether its tags, or those of its canaries, ask for an ingress proxy's requests.
  public var isRouted: Bool { asksForRouting(tags) || asksForRouting(canaryTags) }
}

extension OfferedService {
  /// Whether its tags ask for an ingress proxy's requests.
  public var isRouted: Bool { asksForRouting(tags) }
}

private func asksForRouting(_ tags: [String]) -> Bool {
  tags.contains { $0.hasPrefix("traefik.") } && !tags.contains { $0.lowercased() == "traefik.enable=false" }
}
