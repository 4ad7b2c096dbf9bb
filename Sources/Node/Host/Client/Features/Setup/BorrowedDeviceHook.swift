internal import Async
internal import Codec
internal import Devices
internal import DriverManagement
internal import Drivers
internal import Lifecycle
internal import Model
internal import Workload

/// Lends GPUs to a container that has `runtime = "nvidia"` and no `device` block, where the node allows that. It follows the
/// driver's hook, because the image may be what names them.
final class BorrowedDeviceHook: TaskHook {
  struct State: Record {
    /// The devices of the running attempt.
    var ids: [String] = []

    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "IDs", &ids) }
  }

  static let name: String = "borrowed_devices"
  var state: State = State()

  private let devices: DeviceManager
  private var reservation: DeviceReservation?
  private var watch: Task<Void, Never>?
  private var healthWatch: Task<Void, Never>?

  var variables: [String: String] {
    reservation?.envs ?? (state.ids.isEmpty ? [:] : ["NVIDIA_VISIBLE_DEVICES": state.ids.joined(separator: ",")])
  }

  var variableOrigin: VariableOrigin { .devices }

  init(_ devices: DeviceManager) { self.devices = devices }

  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    (reservation, state) = (nil, State())
    guard let driver = task.driver as? ContainerDriver, task.spec.config["runtime"] != nil,
      context.config(of: task)["runtime"] == .string("nvidia"),
      !context.plan.devices(of: task.name).contains(where: { $0.vendor == "nvidia" }),
      let names = await driver.namedGPUs(
        allocation: context.id, task: task.name, environment: context.environment(of: task, templates: true).block)
    else { return }
    let loan: DeviceManager.Loan?
    do throws(DeviceError) {
      loan = try await devices.borrow(names, for: context.deviceUser(task))
    } catch {
      throw .setup(error.message, isTemporary: true)
    }
    guard let loan else { return }
    (reservation, state.ids) = (loan.reservation, loan.ids)
    // An agent that found the task without its loan would give the GPUs to a holder while the task uses them.
    try await context.storeHookStates()

    if loan.withheld.isEmpty { return }
    let message: String = "The task does not get \(loan.withheld.joined(separator: ", ")), which other tasks hold"
    context.report(.driverMessage(message, at: Moment.now.wall), of: task.name)
  }

  func apply(to start: inout TaskStart, _ task: HookTask, in context: isolated any HookContext) throws(ClientError) {
    if let reservation { try NodeDevices.apply(reservation, to: &start, .image) }
  }

  func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    if !state.ids.isEmpty { devices.loans.record(loan: state.ids, of: context.deviceUser(task)) }
  }

  func poststart(_ task: HookTask, isRecovered: Bool, in context: isolated any HookContext) {
    if state.ids.isEmpty { return }
    let (loans, user, name): (DeviceLoans, String, String) = (devices.loans, context.deviceUser(task), task.name)
    watch = Task {
      guard await loans.waitForRecall(from: user), !Task.isCancelled else { return }
      context.handle(.restart(tasks: [name], all: false, reason: "A borrowed GPU was given to a task that requests it"))
    }

    // The scheduler does not know of the loan, so moving the allocation would not find it another GPU.
    healthWatch = Task { [devices, ids = state.ids] in
      let hasFailed: Bool = await devices.changes.wait {
        await devices.announcedProblems(of: ids).values.contains { $0.severity == .fatal }
      }
      guard hasFailed, !Task.isCancelled else { return }
      context.handle(.restart(tasks: [name], all: false, reason: "A borrowed GPU has failed"))
    }
  }

  func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    detach()
    if !state.ids.isEmpty { devices.loans.record(loan: [], of: context.deviceUser(task)) }
    (reservation, state) = (nil, State())
  }

  func detach() {
    watch?.cancel()
    healthWatch?.cancel()
  }
}

extension HookContext {
  /// What `DeviceLoans` calls a task.
  func deviceUser(_ task: HookTask) -> String { "\(id)/\(task.name)" }
}
