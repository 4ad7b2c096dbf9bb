import Codec
import Devices
import Linux
import Model
import TestKit
import Testing

@testable import DriverManagement

@Suite struct RDMATests {
  private let host: TemporaryFolder
  private var devices: RDMADevices { RDMADevices(root: host.path) }

  init() throws { host = try TemporaryFolder() }

  private func add(_ path: String, _ text: String = "") throws {
    try Files.makeDirectories(Files.parent(of: host.file(path)))
    _ = try host.write(path, text)
  }

  @Test func aTaskGetsEveryAdapterButNoManagementNode() async throws {
    for name in ["rdma_cm", "umad0", "issm0"] { try add("dev/infiniband/\(name)") }
    #expect(devices.groups().isEmpty)
    await #expect(throws: (any Error).self) { try await devices.reserve(["rdma0"]) }

    for name in ["uverbs0", "uverbs1"] { try add("dev/infiniband/\(name)") }
    let paths: [String] = try await devices.reserve(["rdma0"]).devices.map(\.taskPath)
    #expect(paths == ["uverbs0", "uverbs1", "rdma_cm"].map { "/dev/infiniband/\($0)" })
  }

  @Test func itIsHealthyWhileAPortIsActive() throws {
    try add("dev/infiniband/uverbs0")
    try add("sys/class/infiniband/mlx5_0/ports/1/state", "1: DOWN\n")
    #expect(devices.groups().flatMap(\.instances).map(\.healthy) == [false])

    try add("sys/class/infiniband/mlx5_1/ports/1/state", "4: ACTIVE\n")
    #expect(devices.groups().flatMap(\.instances).map(\.healthy) == [true])
  }

  @Test func aNodeCanSwitchItOff() throws {
    #expect(try RDMADevices.isEnabled(by: [:]))
    #expect(try !RDMADevices.isEnabled(by: ["enabled": false]))
    #expect(throws: (any Error).self) { try RDMADevices.isEnabled(by: ["enable": false]) }
  }
}
