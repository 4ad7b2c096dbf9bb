internal import Drivers
internal import Glibc
internal import HTTP
internal import Linux
internal import Log
internal import Model

/// Without Consul: serves a native service's task its certificates, instances and intentions on `secrets/consul.sock`.
final class NativeMeshHook: TaskHook {
  static let name: String = "native_mesh"
  private static let file: String = "consul.sock"

  private(set) var variables: [String: String] = [:]
  private var listener: HTTPListener?
  private var served: (server: NativeMeshServer, peer: String)?

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    do { try await listen(task, runner) } catch {
      throw HookFailure("create secrets/\(Self.file): \(error)", isTemporary: true)
    }
  }

  func restore(_ task: HookTask, pid: Int, in runner: isolated AllocationRunner) async {
    do { try await listen(task, runner) } catch {
      runner.log.warn(
        "failed to create the mesh's socket", (key: "task", value: task.name), (key: "error", value: "\(error)"))
    }
  }

  func exited(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) { detach() }

  func detach() {
    if let served { served.server.forget(served.peer) }
    (listener, served) = (nil, nil)
  }

  private func listen(_ task: HookTask, _ runner: isolated AllocationRunner) async throws {
    guard task.spec.meshRole == .native, let mesh = runner.context.builtInMesh else { return }
    let (directories, peer) = (runner.directories(of: task.name), "task \(runner.id)/\(task.name)")
    let path = (task.isIsolated ? "/secrets" : directories.secrets) + "/" + Self.file
    if task.spec.env["CONSUL_HTTP_ADDR"] == nil { variables = ["CONSUL_HTTP_ADDR": "unix://" + path] }
    let api = NativeMeshAPI(mesh: mesh, leaves: MeshLeaves(mesh: mesh, allocation: runner.id))
    served = (mesh.nativeServer, peer)
    listener = try await runner.context.work.run {
      let server = try mesh.nativeServer.serve(api, to: peer)
      let listener = try server.listen(inSecretsOf: directories, as: Self.file, peer: peer)
      // Jobs written for Nomad name this path. The socket itself hands out keys, so it lies where only the task gets.
      let shared = try FileDescriptor.open(directories.shared, [.path, .directory, .noFollow])
      if let temporary = try? shared.open(beneath: "tmp", [.path, .directory, .noFollow]) {
        // It is there already after an earlier attempt.
        _ = symlinkat(path, temporary.number, "consul_http.sock")
      }
      return listener
    }
  }
}
