import Codec
import HTTP
import Model
import State
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct NamespaceLimitTests {
  private func refusal(_ api: SecuredAPI, _ path: String, _ body: String = "", method: HTTPMethod = .put) async throws
    -> String
  {
    let answer = try await api.ask(method, path, body, as: api.root)
    return answer.status == 200 ? "" : answer.text
  }

  @Test func mistakesAreRefusedAndUnknownSettingsAreKept() async throws {
    try await SecuredAPI.with { api in
      for (body, words) in [
        (#""Quota": "none""#, "does not exist"), (#""Isolation": "hard""#, "strict"),
        (#""ServiceNames": ["a b"]"#, "a b"),
        (#""TrafficLimits": {"Connections": -1}"#, "connections is -1"),
        (#""NetworkPolicy": {}"#, "default is"),
        (#""NetworkPolicy": {"Default": "deny", "Egress": ["10.1"]}"#, "10.1\""),
        (#""NodePoolConfiguration": {"Default": "gpu"}"#, "gpu"),
        (#""NodePoolConfiguration": {"Denied": ["*"]}"#, "its default"),
      ] { #expect(try await refusal(api, "/v1/namespace/dev", "{\(body)}").contains(words), "\(body)") }
      try await api.manage(.put, "/v1/namespace/dev", #"{"Isolation": "strict", "NetworkPolicy": {"Default": "deny"}}"#)
      try await api.manage(.put, "/v1/namespace/dev", #"{"Description": "by another tool"}"#)
      #expect(api.state.namespace("dev")?.value.neededAttributes.count == 2)
      #expect(
        api.state.isClosed("nomad", to: "dev") && !api.state.isClosed("nomad", to: "prod")
          && !api.state.isClosed("web", to: "dev"))
      let plan = try await api.manage(.put, "/v1/job/j/plan?namespace=dev", job("j")).text
      #expect(plan.contains("attr.serai.isolation.strict"), "\(plan)")
      try await api.manage(.put, "/v1/namespace/dev", #"{"Isolation": "", "NetworkPolicy": null}"#)
      #expect(api.state.namespace("dev")?.value.neededAttributes == [])
    }
  }

  @Test func aNamespaceChoosesPoolsAndNetworkModes() async throws {
    try await SecuredAPI.with { api in
      try await api.manage(.put, "/v1/node/pool/gpu", #"{"Name": "gpu"}"#)
      try await api.manage(.put, "/v1/namespace/dev", #"{"NodePoolConfiguration": {"Default": "gpu", "Allowed": []}}"#)
      try await api.manage(.put, "/v1/jobs?namespace=dev", job("j"))
      #expect(api.state.job(JobKey("dev", "j"))?.spec.value.nodePool == "gpu")
      let anywhere = job("j").replacing(#""TaskGroups""#, with: #""NodePool": "all", "TaskGroups""#)
      #expect(try await refusal(api, "/v1/jobs?namespace=dev", anywhere).contains("node pool \"all\""))
      let moved = try await api.manage(.put, "/v1/namespace/dev", #"{"NodePoolConfiguration": {"Denied": ["gpu"]}}"#)
      #expect(moved.text.contains("runs on until it is stopped"))
      try await api.manage(.put, "/v1/node/pool/spare", #"{"Name": "spare"}"#)
      try await api.manage(.put, "/v1/namespace/dev", #"{"NodePoolConfiguration": {"Default": "spare"}}"#)
      #expect(try await refusal(api, "/v1/node/pool/spare", method: .delete).contains("is the default of"))
      try await api.manage(.put, "/v1/namespace/dev", "{}")
      #expect(try await refusal(api, "/v1/node/pool/spare", method: .delete).isEmpty)
      try await api.manage(.put, "/v1/namespace/dev", #"{"Capabilities": {"EnabledNetworkModes": ["bridge"]}}"#)
      #expect(try await refusal(api, "/v1/jobs?namespace=dev", job("j")).contains("without a network block"))
      try await api.manage(.put, "/v1/jobs?namespace=dev", meshJob("j"))
    }
  }

  @Test(arguments: [
    (#""Allowed": [], "Denied": ["pay"]"#, ["shop"]), (#""Denied": ["pay"]"#, ["shop", "ads"]),
    (#""Allowed": ["a*"]"#, ["shop", "ads"]), (#""Allowed": ["all"]"#, ["shop", "all"]),
    (#""Allowed": ["*"]"#, ["shop", "pay", "ads", "all"]), (#""Allowed": null"#, ["shop", "pay", "ads", "all"]),
  ])
  func aPoolMustPassBothLists(lists: String, expected: [String]) throws {
    let pools = try JSON.decode(NamespaceNodePoolConfiguration.self, from: #"{"Default": "shop", \#(lists)}"#)
    #expect(["shop", "pay", "ads", "all"].filter { pools.allows($0) } == expected)
  }

  @Test func aJobDoesNotGrowInAPoolThatWasDenied() async throws {
    try await SecuredAPI.with { api in
      let periodic = #""Type": "batch", "Periodic": {"Spec": "@yearly", "SpecType": "cron"}"#
      try await api.manage(.put, "/v1/jobs", job("j").replacing(/"Type": "\w+"/, with: periodic, maxReplacements: 1))
      func scale(_ count: Int) async throws -> String {
        try await refusal(api, "/v1/job/j/scale", #"{"Count": \#(count), "Target": {"Group": "g"}}"#)
      }
      #expect(try await scale(2) + refusal(api, "/v1/job/j/periodic/force") == "")
      try await api.manage(.put, "/v1/node/pool/gpu", #"{"Name": "gpu"}"#)
      try await api.manage(
        .put, "/v1/namespace/default", #"{"NodePoolConfiguration": {"Default": "gpu", "Allowed": []}}"#)
      #expect(try await scale(3).contains("does not allow the node pool"))
      #expect(try await refusal(api, "/v1/job/j/periodic/force").contains("does not allow the node pool"))
      #expect(try await scale(1) == "")
    }
  }

  @Test func aJobWithADisabledDriverIsNotDispatched() async throws {
    try await SecuredAPI.with { api in
      let parameterized = #""Type": "batch", "ParameterizedJob": {"Payload": "optional"}"#
      try await api.manage(.put, "/v1/jobs", job("j").replacing(#""Type": "service""#, with: parameterized))
      #expect(try await refusal(api, "/v1/job/j/dispatch", "{}") == "")

      try await api.manage(.put, "/v1/namespace/default", #"{"Capabilities": {"DisabledTaskDrivers": ["exec"]}}"#)
      #expect(try await refusal(api, "/v1/job/j/dispatch", "{}").contains("does not allow the task drivers"))
    }
  }

  @Test func workOnANodeThatHasMovedToADeniedPoolGetsAWarning() async throws {
    try await SecuredAPI.with { api in
      let denial = #"{"NodePoolConfiguration": {"Denied": ["shop"]}}"#
      let before = try await api.manage(.put, "/v1/namespace/prod", denial).text
      #expect(before.contains("no node pool matches") && !before.contains("still runs"), "\(before)")

      var registration = NodeRegistration()
      registration.node = api.node
      registration.node.nodePool = "shop"
      _ = try await api.test.server.core.propose(.nodeRegistration(registration))
      let after = try await api.manage(.put, "/v1/namespace/prod", denial).text
      #expect(after.contains("still runs on node") && !after.contains("no node pool matches"), "\(after)")
    }
  }

  @Test func aVolumesFileMayNameTheNewPoolOfItsNode() async throws {
    try await SecuredAPI.with { api in
      var volume = DynamicHostVolume()
      volume.canonicalize(updating: nil)
      volume.id = Identifier(high: 1, low: 1)
      volume.name = "data"
      volume.namespace = "prod"
      volume.pluginID = "other"
      volume.nodeID = api.node.id
      volume.nodePool = "earlier"
      volume.state = DynamicHostVolume.ready
      var change = HostVolumeChange()
      change.volume = volume
      _ = try await api.test.server.core.propose(.hostVolumeChange(change))

      // No client is connected, so a request that passes the checks fails at the node.
      for (pool, words) in [("earlier", "did not answer"), ("default", "did not answer"), ("third", "cannot leave")] {
        let body = #"{"Volume": {"ID": "\#(volume.id)", "NodePool": "\#(pool)"}}"#
        let answer = try await refusal(api, "/v1/volume/host/create?namespace=prod", body)
        #expect(answer.contains(words), "\(pool): \(answer)")
      }
    }
  }

  @Test func settingsThatMisleadGetAWarning() async throws {
    try await SecuredAPI.with { api in
      func warnings(_ settings: String, of name: String = "dev") async throws -> String {
        try await api.manage(.put, "/v1/namespace/\(name)", "{\(settings)}").text
      }
      func egress(_ name: String) -> String {
        #""NetworkPolicy": {"Default": "audit", "Egress": ["\#(name).service.consul"]}"#
      }
      let modes = try await warnings(#""Capabilities": {"EnabledNetworkModes": ["brige", "cni/a"]}"#)
      #expect(modes.contains("brige") && !modes.contains("cni/a"))
      let drivers = try await warnings(#""Capabilities": {"DisabledTaskDrivers": ["raw-exec", "qemu"]}"#)
      #expect(drivers.contains("raw-exec") && !drivers.contains("qemu"))
      #expect(try await warnings(egress("nomad")).contains("can take this name"))
      _ = try await warnings(#""ServiceNames": ["nomad"]"#, of: "default")
      #expect(try await !warnings(egress("nomad")).contains("egress"))
      try await api.manage(.put, "/v1/jobs", job("web"))
      try await api.offerServices(in: "default")
      #expect(try await !warnings(egress("db")).contains("egress"))
      #expect(try await !api.manage(.get, "/v1/job/web/health").text.contains("is closed"))
      let index = api.state.index(of: .services)
      _ = try await warnings(#""ServiceNames": ["db"]"#)
      #expect(try await api.manage(.get, "/v1/job/web/health").text.contains("is closed"))
      #expect(api.state.index(of: .services) > index)
    }
  }

  @Test func aSidecarsNameGoesWithItsService() async throws {
    try await SecuredAPI.with { api in
      try await api.manage(.put, "/v1/namespace/prod", #"{"ServiceNames": ["shop-*", "db"]}"#)
      for name in ["shop", "db"] {
        var service = OfferedService()
        (service.name, service.catalog) = (name + "-sidecar-proxy", CatalogDetails())
        #expect(api.state.isClosed(service, to: "dev") && !api.state.isClosed(service, to: "prod"))
        service.catalog?.mesh = MeshEndpoint(.sidecar, services: [name])
        #expect(api.state.isClosed(service, to: "dev") == (name == "db"))
      }
    }
  }

  @Test func aQuotaLimitsStorageAndIsSeenByItsTeam() async throws {
    try await SecuredAPI.with { api in
      let quota =
        #"{"Limits": [{"Region": "global", "RegionLimit": {"Storage": {"VariablesMB": 1, "HostVolumesMB": 5}}}]}"#
      #expect(try await refusal(api, "/v1/quota/q", quota.replacing("global", with: "globl")).contains("not known"))
      try await api.manage(.put, "/v1/quota/q", quota)
      try await api.manage(.put, "/v1/namespace/prod", #"{"Quota": "q"}"#)
      let large = #"{"Items": {"k": "\#(String(repeating: "x", count: 60_000))"}}"#
      for number in 0..<17 { try await api.manage(.put, "/v1/var/v\(number)?namespace=prod", large) }
      #expect(try await refusal(api, "/v1/var/more?namespace=prod", large).contains("variables exhausted"))
      try await api.manage(.delete, "/v1/var/v0?namespace=prod")
      try await api.manage(.put, "/v1/var/more?namespace=prod", large)
      var volume = DynamicHostVolume()
      (volume.namespace, volume.requestedCapacityMaxBytes) = ("prod", 5 << 20)
      try api.state.requireQuota(for: volume, region: "global")
      let larger = #"{"Volume": {"Name": "v", "PluginID": "mkdir", "RequestedCapacityMaxBytes": 6000000}}"#
      #expect(
        try await refusal(api, "/v1/volume/host/create?namespace=prod", larger).contains("host_volumes exhausted"))
      for (namespace, status) in [("prod", 200), ("dev", 403)] {
        let secret = try await api.token(namespace, everything(in: namespace)).secret
        #expect(try await api.ask(.get, "/v1/quota/usage/q", as: secret).status == status)
        #expect(try await api.ask(.get, "/v1/quotas", as: secret).text.contains("global") == (status == 200))
        #expect(try await api.ask(.put, "/v1/quota/q", quota, as: secret).status == 403)
      }
      #expect(try await refusal(api, "/v1/quota/q", method: .delete).contains("in use"))
      try await api.manage(.put, "/v1/namespace/prod", "{}")
      try await api.manage(.delete, "/v1/quota/q")
    }
  }

  private func meshJob(_ name: String) -> String {
    let service = #""Services": [{"Name": "\#(name)", "PortLabel": "80", "Connect": {"SidecarService": {}}}]"#
    return job("mesh").replacing(#""Tasks""#, with: #""Networks": [{"Mode": "bridge"}], \#(service), "Tasks""#)
  }

  @Test func aMeshNameIsOneNamespacesUnlessBothListIt() async throws {
    try await SecuredAPI.with { api in
      try await api.manage(.put, "/v1/jobs?namespace=prod", meshJob("db"))
      #expect(try await refusal(api, "/v1/jobs?namespace=dev", meshJob("DB")).contains("another namespace"))
      for name in ["prod", "dev"] { try await api.manage(.put, "/v1/namespace/\(name)", #"{"ServiceNames": ["d*"]}"#) }
      try await api.manage(.put, "/v1/jobs?namespace=dev", meshJob("db"))
      #expect(try await refusal(api, "/v1/jobs", meshJob("dns")).contains("another namespace"))
      for name in ["prod", "dev"] { try await api.manage(.put, "/v1/namespace/\(name)", #"{"ServiceNames": []}"#) }
      #expect(
        try await api.manage(.put, "/v1/jobs?namespace=dev", meshJob("db")).text.contains(
          "has this name in the mesh too"))
    }
  }

  @Test func anIdentityReadsDetailsOnlyAtHomeAndAListedNameLeavesTheCatalog() async throws {
    try await SecuredAPI.with { api in
      let identity = try await api.identity()
      try await api.manage(.put, "/v1/jobs?namespace=dev", job("j"))
      let state = await api.test.server.reader(
        watching: [.table(.allocations)], deadline: api.test.server.now + .seconds(120)
      ) {
        !$0.allocations(ofJob: JobKey("dev", "j")).isEmpty
      }
      var updates = AllocationClientUpdates()
      for (id, allocation) in state.allocations {
        let namespace = allocation.value.jobKey.namespace
        let start = #""Name": "web", "Meta": {"k": "meta-\#(namespace)"}"#
        let services =
          #"[{\#(start)}, {\#(start), "Catalog": {"Checks": [{"Status": "critical", "Output": "said-\#(namespace)"}]}}]"#
        var change = AllocationStatusChange()
        (change.id, change.clientStatus, change.services) = (
          id, .running, OfferedServices(try JSON.decode([OfferedService].self, from: services))
        )
        updates.updates.append(change)
      }
      _ = try await api.test.server.core.propose(.allocationClientUpdates(updates))
      for (path, word) in [
        ("consul/health/service/web", "said"), ("consul/catalog/service/web", "meta"),
        ("service/web?namespace=*", "meta"),
      ] {
        let text = try await api.ask(.get, "/v1/\(path)", as: identity).text
        #expect(text.contains("\(word)-prod") && !text.contains("\(word)-dev"), "\(path): \(text)")
        #expect(try await api.manage(.get, "/v1/\(path)").text.contains("\(word)-dev"))
      }
      try await api.manage(.put, "/v1/namespace/prod", #"{"ServiceNames": ["web"]}"#)
      #expect(Set(api.state.catalogInstances(of: "web").map(\.namespace)) == ["prod"])
    }
  }
}
