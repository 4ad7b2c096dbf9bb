import Codec
import Devices
import Model
import Testing

@testable import NVIDIA

@Suite struct InventoryTests {
  private func gpu(_ uuid: String, numa: Int = 0) -> GPU {
    GPU(
      uuid: uuid, name: "T4",
      attributes: ["memory": DeviceAttribute(16384, unit: "MiB"), "numa_node": DeviceAttribute(numa)])
  }

  private func round(_ inventory: inout Inventory, _ gpus: [GPU], now: Int64 = 0) {
    inventory.driverAnswered(Driver(gpuCount: gpus.count, version: "535.1"))
    for (index, gpu) in gpus.enumerated() { inventory.probed(gpu, at: index, now: now) }
    inventory.finishRound()
  }

  private func problems(_ inventory: Inventory) -> [String: String] {
    Dictionary(uniqueKeysWithValues: inventory.offers.map { ($0.id, $0.problem?.reason ?? "") })
  }

  @Test func attributesThatDifferBelongToEachDevice() throws {
    var inventory = Inventory(try PluginSettings(["shares": 4]))
    round(&inventory, [gpu("a"), gpu("b", numa: 1)])
    let group = try #require(inventory.groups.first)
    #expect(group.attributes.keys.sorted() == ["driver_version", "memory", "mig", "shares"])
    #expect(group.instances.map { $0.attributes["numa_node"]?.int } == [0, 1])
    #expect(group.instances.map(\.slots) == [4, 4])
  }

  @Test func variablesNameGPUsByIndexWhileThatIsUnambiguous() throws {
    var inventory = Inventory(PluginSettings())
    round(&inventory, [gpu("GPU-b-1"), gpu("GPU-a-1"), gpu("GPU-c-1")])
    #expect(try inventory.select(["1", "GPU-c", "all"]) == ["GPU-a-1", "GPU-c-1", "GPU-b-1"])
    #expect(throws: PluginError.self) { try inventory.select(["3"]) }
    #expect(inventory.cudaVariables(for: inventory.offers)["CUDA_VISIBLE_DEVICES"] == "1,0,2")
    inventory.failed(.lost, at: 0, identity: nil)
    #expect(try inventory.select(["all"]) == ["GPU-a-1", "GPU-c-1"])
    let refusal = #expect(throws: PluginError.self) { try inventory.select(["GPU-b-1"]) }
    #expect(refusal?.description.contains("which is unhealthy") == true)
    #expect(inventory.cudaVariables(for: [inventory.offers[0]])["CUDA_VISIBLE_DEVICES"] == "GPU-a-1")
  }

  @Test func aHealthyGPUThatLeavesIsForgottenAndAFailedOneIsKept() {
    var inventory = Inventory(PluginSettings())
    round(&inventory, [gpu("a"), gpu("b"), gpu("c")])
    inventory.failed(Fault(reason: "hangs"), at: 1, identity: nil)
    #expect(inventory.released == [1])
    round(&inventory, [gpu("c")])
    #expect(problems(inventory) == ["b": Fault.lost.reason, "c": ""])
    #expect(inventory.released.isEmpty)
    round(&inventory, [gpu("c"), gpu("b")])
    #expect(problems(inventory) == ["b": "", "c": ""])
  }

  @Test func aFailureWithoutAKnownGPUGetsAPlaceholder() {
    var inventory = Inventory(PluginSettings())
    inventory.driverFailed(Fault(code: 9, of: "nvmlInit", text: ""))
    #expect(inventory.groups.isEmpty)
    inventory.driverFailed(Fault(code: 18, of: "nvmlInit", text: ""))
    #expect(problems(inventory)["driver"]?.contains("mismatch") == true)
    inventory.driverAnswered(Driver(gpuCount: 2))
    inventory.failed(.lost, at: 0, identity: nil)
    inventory.probed(gpu("b"), at: 1, now: 0)
    #expect(problems(inventory) == ["index-0": Fault.lost.reason, "b": ""])
    inventory.probed(gpu("a"), at: 0, now: 0)
    #expect(problems(inventory) == ["a": "", "b": ""])
  }

  @Test func anXIDOfOneMIGInstanceSparesTheOthers() {
    var inventory = Inventory(PluginSettings())
    var parent: GPU = gpu("a")
    parent.isInMIGMode = true
    parent.instances = [MIGInstance(uuid: "m1", gpuInstance: 1), MIGInstance(uuid: "m2", gpuInstance: 2)]
    round(&inventory, [parent])
    inventory.note(XID(uuid: "a", code: 95, gpuInstance: 2), now: 0)
    #expect(problems(inventory).mapValues(\.isEmpty) == ["m1": true, "m2": false])
    inventory.note(XID(uuid: "a", code: 79), now: 0)
    #expect(problems(inventory).mapValues(\.isEmpty) == ["m1": false, "m2": false])
  }

  @Test func ignoredGPUsAreNamedInFullOrUpToAHyphen() throws {
    var inventory = Inventory(try PluginSettings(["ignored_gpu_ids": ["GPU-aa", "GPU-b", "GPU-cc-1", "GPU", ""]]))
    round(&inventory, [gpu("GPU-aa-1"), gpu("GPU-bb-1"), gpu("GPU-cc-1")])
    #expect(inventory.offers.map(\.id) == ["GPU-bb-1"])
  }

  @Test(
    arguments: [
      ["shares": 0], ["shares": 1.5], ["shares": .int(.max)], ["fingerprint_period": "soon"], ["call_timeout": "-1s"],
      ["fingerprint_period": "2562047h"], ["ignored_gpu_ids": "GPU-1"], ["enabled": "perhaps"], ["share": 2],
      ["check_command": "/bin/true"], ["check_command": ["true"]], ["check_timeout": "0s"], ["quarantine_after": 1],
      ["ignored_xids": 54], ["ignored_xids": ["all"]], ["ignored_xids": [-1]],
    ] as [JSONObject])
  func aBadOptionIsRefusedByName(config: JSONObject) {
    let error = #expect(throws: PluginError.self) { try PluginSettings(config) }
    #expect(error?.description.contains(config.keys[0]) == true)
  }
}
