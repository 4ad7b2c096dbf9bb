import CNI
import CNIPlugins
import Codec
import Drivers
import Model
import Net
import Netlink
import TestJobfiles
import Testing

@testable import ClientConfig
@testable import Networking
@testable import Services
@testable import Workload

/// What CNI is asked for, and what services make of the answer.
@Suite struct AttachmentPlannerTests {
  private func planner(
    jobID: String = "job", services: [Service] = [], _ change: (inout ClientConfiguration) -> Void = { _ in }
  ) throws -> AttachmentPlanner {
    var task = makeTask(script: "")
    task.services = services
    let allocation = makeAllocation(tasks: [task]) { job, allocation in
      job.id = jobID
      var held = AllocatedResources()
      held.shared.ports = [("http", 20_001, 80), ("admin", 20_002, 0)].map { label, value, to in
        var port = Model.PortMapping()
        (port.label, port.value, port.to, port.hostIP) = (label, value, to, "10.1.1.1")
        return port
      }
      allocation.allocatedResources = held
    }
    var configuration = ClientConfiguration(stateDirectory: "/state", allocationDirectory: "/alloc")
    change(&configuration)
    return AttachmentPlanner(plan: try AllocationPlan(allocation), configuration: configuration)
  }

  private func groupRequest(_ planner: AttachmentPlanner) throws -> AttachmentRequest {
    var network = NetworkResource()
    network.mode = "bridge"
    return try planner.request(for: network)
  }

  private func tcpPorts(_ request: AttachmentRequest) -> [String] {
    request.ports.filter { $0.transport == .tcp }.map {
      "\($0.hostAddress?.description ?? "*"):\($0.hostPort)>\($0.containerPort)"
    }
  }

  @Test func portsAreMappedOnEveryAddressUnlessTheClientHasHostNetworks() throws {
    #expect(tcpPorts(try groupRequest(planner())) == ["*:20001>80", "*:20002>20002"])
    var network = HostNetworkInfo()
    network.cidr = "10.2.0.0/16"
    let named = try groupRequest(planner { $0.hostNetworks = [network] })
    #expect(tcpPorts(named).prefix(2) == ["10.1.1.1:20001>80", "127.0.0.1:20001>80"])
    network.cidr = "127.0.0.0/8"
    let loopback = try groupRequest(planner { $0.hostNetworks = [network] })
    #expect(tcpPorts(loopback) == ["10.1.1.1:20001>80", "10.1.1.1:20002>20002"])
  }

  @Test func aNamedInterfaceKeepsPortsOffTheOthers() throws {
    var named = try planner { $0.networkInterface = "private" }.configuration
    #expect(
      tcpPorts(try groupRequest(planner { $0 = named })).prefix(2) == ["10.1.1.1:20001>80", "127.0.0.1:20001>80"])
    named.networks.mapsEveryAddress = true
    #expect(tcpPorts(try groupRequest(planner { $0 = named })) == ["*:20001>80", "*:20002>20002"])
  }

  @Test func theAdvertisedAddressCountsOnlyWherePortsAnswerOnIt() throws {
    var configuration = try planner { $0.networks.advertisedHost = "192.168.77.1" }.configuration
    #expect(configuration.clusterAddress == "192.168.77.1")

    configuration.networkInterface = "eth2"
    #expect(configuration.clusterAddress == nil)
    #expect(try planner { $0.networks.advertisedHost = "node.example.com" }.configuration.clusterAddress == nil)
  }

  @Test(arguments: [true, false]) func onlyAPrivateServicesProxyIsListedAtTheClusterAddress(isPrivate: Bool) throws {
    var sidecar = ConsulSidecarService()
    sidecar.port = "admin"
    var service = Service()
    service.name = "db"
    service.portLabel = "5432"
    service.isPrivate = isPrivate
    service.connect = ConsulConnect()
    service.connect?.sidecarService = sidecar

    var services = ServicePlanner(plan: try planner().plan, nodeAddress: "10.1.1.1", interpolations: [:])
    services.clusterAddress = "192.168.77.1"
    let proxy = try #require(services.withMeshEndpoint(services.planned(service, of: nil)).last).offered
    #expect(proxy.address == (isPrivate ? "192.168.77.1" : "10.1.1.1") && proxy.port == 20_002)
  }

  @Test func anAddressHasChangedOnlyWhenItsHostNetworkHasAnother() throws {
    var service = Service()
    service.portLabel = "http"
    let plan = try planner(services: [service]).plan
    func missing(present: [String]) -> [MissingAddress] {
      plan.missingAddresses(nodeAddress: "10.1.1.1", present: Set(present.compactMap { IPAddress($0) }))
    }
    func changed(offered: [String], present: [String]) -> String? {
      var network = NodeNetworkResource()
      network.addresses = offered.map { text in
        var address = NodeNetworkAddress()
        address.alias = "default"
        address.address = text
        return address
      }
      var node = Node()
      node.nodeResources = NodeResources()
      node.nodeResources?.nodeNetworks = [network]
      return missing(present: present).first { $0.isReplaced(on: node) }?.address.description
    }

    #expect(Set(missing(present: []).map(\.address.description)) == ["10.1.1.1"])
    #expect(missing(present: ["10.1.1.1"]).isEmpty)
    #expect(changed(offered: ["10.1.1.2"], present: ["10.1.1.2"]) == "10.1.1.1")
    #expect(changed(offered: ["10.1.1.2"], present: ["10.1.1.1", "10.1.1.2"]) == nil)
    #expect(changed(offered: [], present: []) == nil, "it may be late")
    #expect(changed(offered: ["fd00::2"], present: ["fd00::2"]) == nil, "IPv4 may come after IPv6")
  }

  @Test func aJobNameThatCNIArgumentsCannotCarryIsLeftOut() throws {
    #expect(try groupRequest(planner()).arguments["NOMAD_JOB_ID"] == "job")
    #expect(try groupRequest(planner(jobID: "a;IP=10.0.0.1")).arguments["NOMAD_JOB_ID"] == nil)
  }

  @Test func aTaskGetsOnlyThePortsThatItNames() throws {
    let planner = try planner()
    let task = planner.plan.group.tasks[0]
    var asked = TaskNetworkRequest()
    asked.portMap = ["admin": 9000, "unknown": 80]
    let request = try planner.request(for: task, mode: "bridge", asked)
    #expect(tcpPorts(request) == ["10.1.1.1:20002>9000"])
    #expect(AttachmentPlanner.allocation(of: request.id) == planner.plan.allocation.id.description)
    for wrong in [(["admin": 70_000], []), ([:], ["unknown"])] {
      (asked.portMap, asked.ports) = wrong
      #expect(throws: ClientError.self) { try planner.request(for: task, mode: "bridge", asked) }
    }
  }

  @Test func aContainersPortsAreOnMoreAddressesOnlyWhereTheNodeSaysSo() throws {
    func ports(_ planner: AttachmentPlanner) throws -> [String] {
      var asked = TaskNetworkRequest()
      asked.ports = ["http"]
      return tcpPorts(try planner.request(for: planner.plan.group.tasks[0], mode: "bridge", asked))
    }
    var wide = try planner { $0.networks.mapsContainerPortsLikeGroups = true }
    #expect(try ports(wide) == ["*:20001>80"])
    wide.nodeAddress = "10.1.1.9"
    #expect(try ports(wide) == ["10.1.1.1:20001>80"], "another allocation may have the port on the first address")
    #expect(try ports(planner { $0.isDevelopment = true }) == ["10.1.1.1:20001>80", "127.0.0.1:20001>80"])
  }

  @Test func addressModeDriverMeansTheTasksOwnNetwork() throws {
    let services = ["driver", "auto", "alloc_ipv6"].map { mode in
      var service = Service()
      (service.name, service.portLabel, service.addressMode) = ("web", "http", mode)
      return service
    }
    var own = OwnNetwork(portMap: ["http": 8080])
    own.status.address = "172.26.64.9"
    let planned = ServicePlanner(
      plan: try planner(services: services).plan, nodeAddress: "10.0.0.1", interpolations: [:], networks: ["main": own]
    ).services
    #expect(
      planned.prefix(2).map { "\($0.offered.address):\($0.offered.port)" } == ["172.26.64.9:8080", "10.1.1.1:20001"])
    own.isAdvertised = true
    let named = ServicePlanner(
      plan: try planner(services: services).plan, nodeAddress: "10.0.0.1", interpolations: [:], networks: ["main": own]
    ).services
    #expect(named[1].offered.address == "172.26.64.9" && named[1].offered.port == 8080)
    #expect(planned.last?.problem?.contains("bridge_network_subnet_ipv6") == true)
  }
}
