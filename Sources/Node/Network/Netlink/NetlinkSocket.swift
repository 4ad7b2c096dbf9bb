internal import CNetlink
internal import Glibc
internal import Linux

/// A libnl socket that sends one request at a time. It belongs to the network namespace of the thread that opened it.
final class NetlinkSocket {
  /// What a request was for, to be named in its error.
  typealias Purpose = (operation: String, object: String)

  /// NLM_F_CREATE with NLM_F_EXCL.
  static let create: Int32 = NLM_F_CREATE | NLM_F_EXCL
  /// NLM_F_CREATE with NLM_F_REPLACE.
  static let replace: Int32 = NLM_F_CREATE | NLM_F_REPLACE

  private let socket: OpaquePointer

  init(protocol family: Int32) throws(SystemError) {
    guard let socket = nl_socket_alloc() else { throw SystemError("nl_socket_alloc", "", .noMemory) }
    guard nl_connect(socket, family) == 0 else {
      let cause = Errno(rawValue: errno)
      nl_socket_free(socket)
      throw SystemError("open a netlink socket", "protocol \(family)", cause)
    }
    self.socket = socket
    nl_socket_set_msg_buf_size(socket, 32 << 10)
    nl_socket_disable_auto_ack(socket)
    // NETLINK_CAP_ACK and NETLINK_EXT_ACK: an error carries the kernel's explanation instead of a copy of the request.
    var on: Int32 = 1
    for option: Int32 in [10, 11] { setsockopt(nl_socket_get_fd(socket), 270, option, &on, 4) }
  }

  deinit { nl_socket_free(socket) }

  /// Sends a request, waits for its acknowledgement and returns the payloads that came before it.
  @discardableResult
  func request(
    _ type: some BinaryInteger, flags: Int32 = 0, header: some BitwiseCopyable, _ attributes: [Attribute] = [],
    to purpose: Purpose
  ) throws(SystemError) -> [[UInt8]] {
    try send(Int32(type), flags | NLM_F_ACK, rawBytes(of: header), attributes, purpose)
    var payloads: [[UInt8]] = []
    _ = try receive(purpose) { payloads.append($0) }
    return payloads
  }

  /// Sends nftables messages as one transaction, and waits for its outcome.
  func transact(_ messages: [Nftables.Message], family: Int32, to purpose: Purpose)
    throws(SystemError)
  {
    var bytes: [UInt8] = []
    func append(_ type: Int32, _ flags: Int32, _ header: nfgenmsg, _ attributes: [Attribute]) throws(SystemError) {
      let message: OpaquePointer = try compose(type, flags, rawBytes(of: header), attributes, purpose)
      defer { nlmsg_free(message) }
      nl_complete_msg(socket, message)
      bytes += UnsafeRawBufferPointer(start: nlmsg_hdr(message), count: Int(nlmsg_hdr(message).pointee.nlmsg_len))
    }
    let batch: nfgenmsg = nfgenmsg(nfgen_family: 0, version: 0, res_id: UInt16(NFNL_SUBSYS_NFTABLES).bigEndian)
    try append(NFNL_MSG_BATCH_BEGIN, 0, batch, [])
    for (index, message) in messages.enumerated() {
      try append(
        NFNL_SUBSYS_NFTABLES << 8 | message.type, message.flags | (index == messages.count - 1 ? NLM_F_ACK : 0),
        nfgenmsg(nfgen_family: UInt8(family), version: 0, res_id: 0), message.attributes)
    }
    try append(NFNL_MSG_BATCH_END, 0, batch, [])
    // A transaction is one datagram, and one that failed has left an answer to each of its messages.
    var size: Int32 = Int32(clamping: bytes.count + 4096)
    if size > 32 << 10 { setsockopt(nl_socket_get_fd(socket), SOL_SOCKET, SO_SNDBUFFORCE, &size, 4) }
    defer { while recv(nl_socket_get_fd(socket), &size, 4, Int32(MSG_DONTWAIT)) >= 0 || errno == ENOBUFS {} }
    guard nl_sendto(socket, &bytes, bytes.count) >= 0 else {
      throw SystemError(purpose.operation, purpose.object, Errno(rawValue: errno))
    }
    _ = try receive(purpose) { _ in }
  }

  /// Lists objects. The kernel may skip some when others are added or removed meanwhile; the listing is then repeated.
  func dump<Header: BitwiseCopyable, Element>(
    _ type: some BinaryInteger, header: Header, _ attributes: [Attribute] = [], to purpose: Purpose,
    transform: (Reply<Header>) -> Element?
  ) throws(SystemError) -> [Element] {
    var elements: [Element] = []
    for _ in 0..<5 {
      elements = []
      try send(Int32(type), NLM_F_DUMP, rawBytes(of: header), attributes, purpose)
      let isConsistent = try receive(purpose) { payload in
        if let element = Reply<Header>(payload).flatMap(transform) { elements.append(element) }
      }
      if isConsistent { break }
    }
    return elements
  }

  private func send(_ type: Int32, _ flags: Int32, _ header: [UInt8], _ attributes: [Attribute], _ purpose: Purpose)
    throws(SystemError)
  {
    let message: OpaquePointer = try compose(type, flags, header, attributes, purpose)
    defer { nlmsg_free(message) }
    guard nl_send_auto(socket, message) >= 0 else {
      throw SystemError(purpose.operation, purpose.object, Errno(rawValue: errno))
    }
  }

  /// The caller frees the message.
  private func compose(_ type: Int32, _ flags: Int32, _ header: [UInt8], _ attributes: [Attribute], _ purpose: Purpose)
    throws(SystemError) -> OpaquePointer
  {
    guard let message = nlmsg_alloc_simple(type, flags) else {
      throw SystemError(purpose.operation, purpose.object, .noMemory)
    }
    var header = header
    guard nlmsg_append(message, &header, header.count, 4) == 0, attributes.allSatisfy({ $0.append(to: message) }) else {
      nlmsg_free(message)
      throw SystemError(purpose.operation, purpose.object, .messageTooLong)
    }
    return message
  }

  /// Reads up to the end of the answer and returns whether it was consistent. The messages are taken apart here because
  /// `nl_recvmsgs` maps different errno values to one code and drops the kernel's explanation.
  private func receive(_ purpose: Purpose, visit: ([UInt8]) -> Void) throws(SystemError) -> Bool {
    var isConsistent = true
    while true {
      var sender = sockaddr_nl()
      var buffer: UnsafeMutablePointer<UInt8>?
      var remaining = nl_recv(socket, &sender, &buffer, nil)
      guard remaining > 0 else { throw SystemError(purpose.operation, purpose.object, Errno(rawValue: errno)) }
      defer { free(buffer) }
      guard sender.nl_pid == 0 else { continue }
      var next = UnsafeMutableRawPointer(buffer)?.assumingMemoryBound(to: nlmsghdr.self)
      while let message = next, nlmsg_ok(message, remaining) != 0 {
        let payload = Array(UnsafeRawBufferPointer(start: nlmsg_data(message), count: Int(nlmsg_datalen(message))))
        let type = Int32(message.pointee.nlmsg_type)
        if Int32(message.pointee.nlmsg_flags) & NLM_F_DUMP_INTR != 0 { isConsistent = false }
        if type == NLMSG_ERROR || type == NLMSG_DONE {
          guard let code = load(Int32.self, from: payload), code < 0 else { return isConsistent }
          let details = Attributes(payload.dropFirst(type == NLMSG_ERROR ? MemoryLayout<nlmsgerr>.size : 4))
          throw SystemError(purpose.operation, purpose.object, Errno(rawValue: -code), advice: details.text(1) ?? "")
        }
        visit(payload)
        next = nlmsg_next(message, &remaining)
      }
    }
  }
}

/// Runs `body` and treats the given errors as success. Returns whether there was no error.
@discardableResult
func tolerating(_ errors: Errno..., body: () throws(SystemError) -> Void) throws(SystemError) -> Bool {
  do {
    try body()
    return true
  } catch {
    guard errors.contains(error.errno) else { throw error }
    return false
  }
}
