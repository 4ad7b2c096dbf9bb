internal import Devices

// GPUs as variables name them.
extension Inventory {
  /// The healthy devices among those that entries of `NVIDIA_VISIBLE_DEVICES` name.
  func select(_ names: [String]) throws(PluginError) -> [String] {
    let all: [Offer] = offers.sorted { ($0.index ?? .max, $0.id) < ($1.index ?? .max, $1.id) }
    var ids: [String] = []
    for name in names {
      let named: [Offer] = all.filter {
        name == "all" || CDIRegistry.names(of: $0).contains(name)
          || (name.utf8.count > 4 && $0.id.hasPrefix(name + "-"))
      }
      guard named.contains(where: { $0.problem == nil }) else {
        let reason: String =
          named.first?.problem.map { "which is unhealthy: \($0.reason)" } ?? "and this node offers no such GPU"
        throw PluginError("NVIDIA_VISIBLE_DEVICES names \"\(name.prefix(80))\", \(reason)")
      }
      ids += named.filter { $0.problem == nil && !ids.contains($0.id) }.map(\.id)
    }
    return ids
  }

  /// The variables that keep CUDA to some devices in a task that could open all. They hold indexes, because programs read
  /// them as integers. CUDA counts as NVML does only while it can use every GPU whole; otherwise they hold UUIDs.
  func cudaVariables(for chosen: [Offer]) -> [String: String] {
    let countsAlike: Bool =
      unidentified.isEmpty
      && entries.values.allSatisfy { $0.index != nil && $0.health.fault == nil && !$0.gpu.isInMIGMode }
    let names: [String] = chosen.map { offer in offer.index.flatMap { countsAlike ? "\($0)" : nil } ?? offer.id }
    return ["CUDA_VISIBLE_DEVICES": names.joined(separator: ","), "CUDA_DEVICE_ORDER": "PCI_BUS_ID"]
  }
}
