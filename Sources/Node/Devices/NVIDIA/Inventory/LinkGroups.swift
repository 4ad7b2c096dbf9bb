/// Numbers the sets of GPUs that reach each other over NVLink: directly, through other GPUs or through switches.
struct LinkGroups {
  /// The PCI addresses in each set. Their order gives the same numbers to hosts that are built alike.
  private let sets: [Set<String>]

  init(_ gpus: [GPU]) {
    var found: [Set<String>] = []
    for gpu in gpus where !gpu.linkPeers.isEmpty && !gpu.busID.isEmpty {
      let own: Set<String> = Set(gpu.linkPeers + [gpu.busID])
      let joined: Set<String> = found.filter { !$0.isDisjoint(with: own) }.reduce(own) { $0.union($1) }
      found = found.filter { $0.isDisjoint(with: own) } + [joined]
    }
    sets = found.sorted { $0.min() ?? "" < $1.min() ?? "" }
  }

  /// Nil for a GPU without links.
  func number(of gpu: GPU) -> Int? { sets.firstIndex { $0.contains(gpu.busID) } }
}
