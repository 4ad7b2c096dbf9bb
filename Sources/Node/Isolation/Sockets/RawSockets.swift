internal import CSocketRights
public import Linux

/// Gives CAP_NET_RAW effect in tasks with ids of their own, whose network namespaces belong to the host.
///
/// A filter hands their calls for raw and packet sockets to one process of the node, `serai-sockets`. It makes the socket in the
/// caller's network if the caller holds the capability. It runs only while such tasks do, and outlives the supervisor.
public final class RawSocketBroker {
  private var control: OpenFile?

  /// Starts nothing yet.
  public init() {}

  /// Has the calls of a task's filter answered from now on.
  public func serve(_ listener: borrowing FileDescriptor) throws(SystemError) {
    if let control,
      (try? UnixSocket.send([0], descriptors: [listener.number], over: control.descriptor.number, blocking: false))
        == true
    {
      return
    }
    let number: Int32 = try SocketRights.check(serai_raw_socket_broker(), "start serai-sockets")
    control = OpenFile(FileDescriptor(adopting: number))
    _ = try UnixSocket.send([0], descriptors: [listener.number], over: number, blocking: false)
  }
}

extension Child {
  /// Installs the filter and hands its listener to the supervisor.
  func allowRawSockets() throws(SystemError) {
    let number: Int32 = serai_raw_socket_filter()
    guard number >= 0 else {
      let what: String = "NET_RAW has no effect: add it with cap_add"
      return send(Report(isFailure: false, step: .seccomp, errno: Errno(rawValue: -number), object: what))
    }
    let listener = FileDescriptor(adopting: number)
    _ = try UnixSocket.send([Report.rawSocketsKind], descriptors: [number], over: reportSocket, blocking: true)
    _ = consume listener
  }
}
