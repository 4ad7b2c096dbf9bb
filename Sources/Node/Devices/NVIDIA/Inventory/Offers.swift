internal import Devices
internal import Model

/// A device that jobs can ask for: a whole GPU or a MIG instance.
struct Offer {
  let gpu: GPU
  /// The GPU's index in NVML.
  let index: Int?
  let instance: MIGInstance?
  /// Why it is unhealthy.
  let problem: DeviceProblem?

  var id: String { instance?.uuid ?? gpu.uuid }
  var model: String { instance?.name ?? gpu.name }
}

// The inventory as the node's resources.
extension Inventory {
  static let vendor: String = "nvidia"
  static let type: String = "gpu"

  /// By id.
  var offers: [Offer] {
    var offers: [Offer] = []
    for entry in entries.values where !settings.ignores(entry.gpu.uuid) {
      let instances: [MIGInstance?] = entry.gpu.isInMIGMode ? entry.gpu.instances : [nil]
      offers += instances.map { instance in
        Offer(gpu: entry.gpu, index: entry.index, instance: instance, problem: problem(of: entry, instance))
      }
    }
    // Unhealthy placeholders carry the reasons that no known device can show.
    var unknown: [(id: String, fault: Fault)] = unidentified.map { ("index-\($0.key)", $0.value) }
    if let driverFault, entries.isEmpty { unknown = driverFault.meansNoHardware ? [] : [("driver", driverFault)] }
    offers += unknown.map {
      Offer(gpu: GPU(uuid: $0.id, name: "unknown"), index: nil, instance: nil, problem: $0.fault.problem)
    }
    return offers.filter { !settings.ignores($0.id) }.sorted { $0.id < $1.id }
  }

  /// By id. A GPU that was removed is not offered, but is lost to a task that still holds it.
  var problems: [String: DeviceProblem] {
    var problems: [String: DeviceProblem] = [:]
    for gpu in removed.values {
      for id in [gpu.uuid] + gpu.instances.map(\.uuid) { problems[id] = Fault.lost.problem }
    }
    for offer in offers { problems[offer.id] = offer.problem }
    return problems
  }

  private func problem(of entry: Entry, _ instance: MIGInstance?) -> DeviceProblem? {
    var problems: [DeviceProblem] = entry.health.problems(ofInstance: instance?.gpuInstance)
    if let common = driverFault?.problem, !problems.contains(common) { problems.append(common) }
    if problems.isEmpty, unprobed.contains(entry.gpu.uuid) {
      return DeviceProblem(.unavailable, cause: "plugin", "the GPU is being probed")
    }
    return DeviceProblem(combining: problems)
  }

  /// One group for each model. An attribute is the group's where all its devices agree, and otherwise each device's.
  var groups: [NodeDeviceResource] {
    let links: LinkGroups = .init(entries.values.map(\.gpu))
    return Dictionary(grouping: offers, by: \.model).sorted { $0.key < $1.key }.map { model, offers in
      var group = NodeDeviceResource()
      (group.vendor, group.type, group.name) = (Self.vendor, Self.type, model)
      let all: [[String: DeviceAttribute]] = offers.map { attributes(of: $0, links) }
      let common: [String: DeviceAttribute] = (all.first ?? [:]).filter { key, value in
        all.allSatisfy { $0[key] == value }
      }
      group.attributes = common
      group.instances = zip(offers, all).map { offer, attributes in
        var device = NodeDevice()
        device.id = offer.id
        device.healthy = offer.problem == nil
        device.healthDescription = offer.problem?.reason ?? ""
        device.shares = settings.shares > 1 ? settings.shares : 0
        device.attributes = attributes.filter { common[$0.key] == nil }
        if !offer.gpu.busID.isEmpty {
          var locality = NodeDeviceLocality()
          locality.pciBusID = offer.gpu.busID
          device.locality = locality
        }
        return device
      }
      return group
    }
  }

  private func attributes(of offer: Offer, _ links: LinkGroups) -> [String: DeviceAttribute] {
    var attributes: [String: DeviceAttribute] = offer.gpu.attributes
    if let instance = offer.instance {
      for name in ["memory", "bar1"] { attributes[name] = instance.attributes[name] }
    } else {
      attributes["nvlink_group"] = links.number(of: offer.gpu).map { DeviceAttribute($0) }
    }
    for (name, version) in [("driver_version", driver?.version), ("cuda_version", driver?.cudaVersion)] {
      if let version, !version.isEmpty { attributes[name] = DeviceAttribute(text: version) }
    }
    var isMIG = DeviceAttribute()
    isMIG.bool = offer.instance != nil
    attributes["mig"] = isMIG
    attributes["shares"] = DeviceAttribute(settings.shares)
    return attributes
  }
}
