internal import CCurl
internal import Glibc
internal import Net

/// Asks a `DialGuard` about each address that one transfer is about to connect to. Used by one thread at a time.
final class GuardedDial {
  let place: HostPort
  /// The last one.
  private(set) var refusal: String?
  private let dialGuard: DialGuard

  /// - Throws: if the URL's host may not even be looked up.
  init(_ dialGuard: DialGuard, to url: URLParts) throws(HTTPClientError) {
    // libcurl decodes escapes, and a proxy may: the host would be another than the one that was checked.
    guard let place = HostPort(url.hostAndPort, defaultPort: url.scheme?.lowercased() == "https" ? 443 : 80),
      !place.host.isEmpty, place.host.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-_.:".contains($0)) })
    else { throw HTTPClientError(.malformedURL, "\"\(url.hostAndPort)\" is no plain host name or address") }
    if let refusal = dialGuard.refusal(of: place) { throw HTTPClientError(.limit, refusal) }
    (self.dialGuard, self.place) = (dialGuard, place)
  }

  /// It must outlive the handle.
  func install(in handle: UnsafeMutableRawPointer) throws(HTTPClientError) {
    let code: CURLcode = serai_curl_set_opener(
      handle,
      { context, _, address in
        guard let context, let address else { return -1 }
        return Unmanaged<GuardedDial>.fromOpaque(context).takeUnretainedValue().open(address)
      }, Unmanaged.passUnretained(self).toOpaque())
    guard code == CURLE_OK else { throw HTTPClientError(.other, "libcurl does not let its connections be checked") }
  }

  private func open(_ address: UnsafeMutablePointer<curl_sockaddr>) -> Int32 {
    guard let start = address.pointer(to: \.addr).map(UnsafeRawPointer.init) else { return -1 }
    // Where sockaddr_in and sockaddr_in6 have the address.
    let (offset, count): (Int, Int) = address.pointee.family == AF_INET ? (4, 4) : (8, 16)
    guard Int(address.pointee.addrlen) >= offset + count,
      let ip = IPAddress(bytes: Array(UnsafeRawBufferPointer(start: start + offset, count: count)))
    else { return -1 }
    if let reason = dialGuard.refusal(of: place, at: ip) {
      refusal = reason
      return -1
    }
    // SOCK_CLOEXEC has the same value, but which C module declares it depends on the build.
    return dialGuard.inNetwork {
      socket(address.pointee.family, address.pointee.socktype | O_CLOEXEC, address.pointee.protocol)
    } ?? -1
  }
}
