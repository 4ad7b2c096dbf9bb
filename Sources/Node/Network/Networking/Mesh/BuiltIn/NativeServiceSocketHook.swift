internal import Async
internal import Drivers
internal import Glibc
internal import HTTP
internal import Linux
internal import Log
internal import Model
internal import Secrets
package import Workload

/// Without Consul: serves a native service's task its certificates, instances and intentions on `secrets/consul.sock`.
package final class NativeServiceSocketHook: TaskHook {
  package static let name: String = "native_mesh"
  private static let file: String = "consul.sock"

  package private(set) var variables: [String: String] = [:]
  private var listener: HTTPListener?
  private var served: (server: NativeMeshServer, peer: String)?

  private let mesh: BuiltInMesh?

  package init(_ mesh: BuiltInMesh?) { self.mesh = mesh }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    do { try await listen(task, context) } catch {
      throw HookFailure("create secrets/\(Self.file): \(error)", isTemporary: true)
    }
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    do { try await listen(task, context) } catch {
      context.log.warn("failed to create the mesh's socket", ["task": task.name, "error": "\(error)"])
    }
  }

  package func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) { detach() }

  package func detach() {
    if let served { served.server.forget(served.peer) }
    (listener, served) = (nil, nil)
  }

  private func listen(_ task: HookTask, _ context: isolated any HookContext) async throws {
    guard task.spec.meshRole == .native, let mesh else { return }
    let (directories, peer) = (context.directories(of: task.name), "task \(context.id)/\(task.name)")
    let path = (task.isIsolated ? "/secrets" : directories.secrets) + "/" + Self.file
    if task.spec.env["CONSUL_HTTP_ADDR"] == nil { variables = ["CONSUL_HTTP_ADDR": "unix://" + path] }
    let api = NativeMeshAPI(mesh: mesh, leaves: MeshLeaves(mesh: mesh, allocation: context.id))
    served = (mesh.nativeServer, peer)
    listener = try await BlockingPool.node.run {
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
