import Codec
import Model
import Scheduler

/// The words for a requirement that some nodes do not meet.
struct RequirementWords {
  /// As the API names it.
  enum Kind: String {
    case node, pool, datacenter, constraint, driver, network, volume, device, resource, port, distinct

    /// The group was never meant for a node that fails it.
    var rulesNodeOut: Bool { [.pool, .datacenter, .constraint, .driver, .network].contains(self) }
  }

  let kind: Kind
  /// What would have to hold.
  let text: String
  let shortfall: Shortfall

  private init(_ kind: Kind, _ text: String, _ shortfall: Shortfall) {
    self.kind = kind
    self.text = text
    self.shortfall = shortfall
  }

  private init(
    _ kind: Kind, needs text: String, _ verb: NodeVerb, _ rest: String, observed: ((Node) -> String?)? = nil
  ) {
    self.init(kind, text, Shortfall(needs: text, verb, rest, observed: observed))
  }

  init(_ unmet: UnmetRequirement, of job: Job, _ obstacles: NodeObstacles) {
    switch unmet {
    case .readiness(let status):
      self.init(.node, "node is ready and eligible, not \(status)", Shortfall(.be, status))
    case .pool:
      self.init(.pool, needs: "node pool \"\(job.nodePool ?? "default")\"", .be, "in another pool") {
        "pool \"\($0.nodePool)\""
      }
    case .datacenter:
      let need: String = "datacenter " + listed(job.datacenters.map { "\"\($0)\"" }, last: "or")
      let shortfall: Shortfall = .init(needs: need, .be, "in another datacenter") { "datacenter \"\($0.datacenter)\"" }
      self.init(.datacenter, "datacenters \(job.datacenters.joined(separator: ", "))", shortfall)
    case .constraint(let text):
      self.init(.constraint, needs: text, .fail, "match") { node in
        obstacles.observe(constraint: text, on: node).map { seen in
          guard let value = seen.value else { return "no \(seen.attribute)" }
          return "\"\(value)\"" + (seen.remark.map { " (\($0))" } ?? "")
        }
      }
    case .driver(let name):
      self.init(.driver, needs: "driver \"\(name)\"", .have, "no such driver that works") { node in
        let problem: String = node.drivers[name]?.healthDescription ?? ""
        return problem.isEmpty ? "no such driver" : "no such driver that works (\(problem))"
      }

    case .networkMode(let mode):
      self.init(.network, needs: "network mode \"\(mode)\"", .fail, "offer that mode")
    case .hostNetwork(let name, let port):
      self.init(.network, needs: "host network \"\(name)\" for port \"\(port)\"", .lack, "that network")
    case .staticPort(let port, let label):
      self.init(.port, needs: "static port \(port) (\"\(label)\")", .have, "port \(port) in use or reserved")

    case .hostVolume(let name, let need): self.init(hostVolume: name, need)
    case .csi(let obstacle): self.init(obstacle)
    case .devices(let shortage): self.init(shortage)
    case .amount(let amount, let quantity):
      let units: [UnmetRequirement.Quantity: String] = [.cpu: " MHz", .memory: " MB", .disk: " MB"]
      self.init(.resource, "\(quantity) \(amount)\(units[quantity] ?? "")", Shortfall(amount, quantity))
    case .allocationLimit:
      let shortfall: Shortfall = .init(.have, "as many allocations as node_max_allocs allows")
      self.init(.node, "node has a place left of its limit of allocations", shortfall)

    case .distinctHosts:
      let shortfall: Shortfall = .init(
        needs: "a node of its own (distinct_hosts)", .have, "an allocation of the job already")
      self.init(.distinct, "distinct_hosts", shortfall)
    case .unsetProperty(let name):
      let shortfall: Shortfall = .init(needs: "a value of \(name) (distinct_property)", .have, "none")
      self.init(.distinct, "distinct_property \(name), which is not set", shortfall)
    case .distinctProperty(let name, let limit):
      let need: String = "at most \(counted(limit, "allocation")) for each \(name) (distinct_property)"
      let shortfall: Shortfall = .init(needs: need, .be, "at that limit")
      self.init(.distinct, "distinct_property \(name), at most \(limit) for each value", shortfall)
    case .allAtOnce:
      let clause: String = "there is capacity for some allocations, but all of the job must start at once"
      self.init(.constraint, "all_at_once", Shortfall(clause: clause))
    }
  }

  private init(hostVolume name: String, _ need: UnmetRequirement.HostVolumeNeed) {
    let volume: String = "host volume \"\(name)\""
    func missing(_ detail: String) -> RequirementWords {
      RequirementWords(.volume, volume + detail, Shortfall(needs: "a " + volume + detail, .have, "no such volume"))
    }

    switch need {
    case .present: self = missing("")
    case .writable: self = missing(" that may be written to")
    case .ready(let namespace): self = missing(" that is ready in namespace \"\(namespace)\"")
    case .capability(let access, let attachment): self = missing(" with the capability \(access), \(attachment)")
    case .unwritten: self.init(.volume, needs: "\(volume) without another writer", .have, "a writer on it already")
    case .claimed(let id):
      let text: String = "sticky \(volume)" + (id.isNone ? "" : " with the id \(id)")
      self.init(.volume, text, Shortfall(needs: "its \(text)", .lack, "that volume"))
    }
  }

  private init(_ obstacle: CSIObstacle) {
    func volume(_ id: String) -> String { "CSI volume \"\(id)\"" }
    func plugin(_ id: String) -> String { "CSI plugin \"\(id)\"" }
    func everywhere(_ subject: String, should need: String, but fact: String) -> RequirementWords {
      RequirementWords(.volume, "\(subject) \(need)", Shortfall(clause: "\(subject) \(fact)"))
    }

    switch obstacle {
    case .unregistered(let id, let namespace):
      let state: String = "registered in namespace \"\(namespace)\""
      self = everywhere(volume(id), should: "is \(state)", but: "is not \(state)")
    case .capability(let id, let modes):
      self = everywhere(volume(id), should: "has the capability \(modes)", but: "lacks the capability \(modes)")
    case .lostWriter(let id, let node, let remedy):
      let shortfall: Shortfall = .init(clause: "lost node \(node) may still write to \(volume(id)): \(remedy)")
      self.init(.volume, "\(volume(id)) is released by lost node \(node) (\(remedy))", shortfall)
    case .claimed(let id, let mode, _, let holder):
      let claim: String = "\(mode) claim" + (holder.map { " (\($0) has it)" } ?? "")
      self = everywhere(volume(id), should: "is free for a \(claim)", but: "takes no further \(claim)")
    case .noController(let id):
      self = everywhere(plugin(id), should: "has a healthy controller", but: "has no healthy controller")
    case .noNodePlugin(let id, _):
      let shortfall: Shortfall = .init(needs: plugin(id), .have, "no healthy instance of it")
      self.init(.volume, "\(plugin(id)) is healthy on the node", shortfall)
    case .topology(let id):
      let shortfall: Shortfall = .init(needs: volume(id), .be, "outside its topology")
      self.init(.volume, "the node is in the topology of \(volume(id))", shortfall)
    case .volumeLimit(let id, let count):
      let limit: String = "the limit of \(count) volumes of \(plugin(id))"
      self.init(.volume, "the node is within \(limit)", Shortfall(.be, "at \(limit)"))
    }
  }

  private init(_ shortage: DeviceShortage) {
    func name(_ request: DeviceShortage.Request) -> String { "\(request.count) of device \"\(request.name)\"" }
    func need(_ request: DeviceShortage.Request) -> String { counted(request.count, "\"\(request.name)\" device") }
    func few(_ request: DeviceShortage.Request) -> String {
      request.count == 1 ? "no such device" : "too few such devices"
    }
    func missing(_ request: DeviceShortage.Request, _ detail: String, has fact: String) -> RequirementWords {
      RequirementWords(.device, name(request) + detail, Shortfall(needs: need(request), .have, fact))
    }

    switch shortage {
    case .inUse(let requests, let areShared):
      let text: String = requests.map(name).joined(separator: ", ") + (areShared ? ", each with a free slot" : ", free")
      let needs: String = listed(requests.map(need)) + (areShared ? " with a free slot" : "")
      let shortfall: Shortfall =
        requests.count == 1
        ? .init(requests[0].count, .devices, name: needs) : .init(needs: needs, .have, "too few free")
      self.init(.device, text, shortfall)
    case .unhealthy(let request):
      self = missing(request, ", healthy", has: "\(few(request)) in good health")
    case .unmetConstraints(let request, let constraints):
      let detail: String = " with " + constraints.joined(separator: ", ")
      self = missing(request, detail, has: few(request) + detail)
    case .tooFew(let request, areShared: true):
      self = missing(request, ", as slots of distinct devices", has: "too few (slots of one device count once)")
    case .tooFew(let request, areShared: false):
      self = missing(request, "", has: few(request))
    }
  }
}
