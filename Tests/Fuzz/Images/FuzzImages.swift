// The libFuzzer target of container images: `make fuzz NAME=images`, as root. The first byte says what the rest is.

import Artifact
import Async
import Linux

@testable import Images

private let folder: String = "/var/tmp/serai-fuzz-images-\(UInt64.random(in: .min ... .max))"

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  guard size > 1 else { return 0 }
  let bytes = Array(UnsafeBufferPointer(start: data + 1, count: size - 1))
  let text = String(decoding: bytes, as: UTF8.self)
  switch data[0] % 4 {
  case 0:
    guard case .registry(let reference)? = try? ImageSource(parsing: text) else { break }
    precondition((try? ImageReference(parsing: reference.description)) == reference)
    _ = try? RegistrySettings().endpoints(for: reference)
  case 1:
    if case .index(let index)? = try? ManifestDocument(parsing: bytes) { _ = try? index.select() }
    _ = try? ConfigurationDocument(parsing: bytes)
  case 2:
    _ = Challenge.all(in: text)
    _ = RetryAfter.pause(text, now: 1)
  default: unpack(withValidChecksums(bytes))
  }
  return 0
}

/// Without this nearly every mutation of a header would fail its checksum and reach nothing.
private func withValidChecksums(_ bytes: [UInt8]) -> [UInt8] {
  var bytes = bytes
  for start in stride(from: 0, through: bytes.count - 512, by: 512)
  where bytes[(start + 257)...].starts(with: "ustar".utf8) {
    bytes.replaceSubrange(start + 148..<start + 156, with: repeatElement(0x20, count: 8))
    let sum = Array(String(bytes[start..<start + 512].reduce(0) { $0 + Int($1) }, radix: 8).utf8)
    bytes.replaceSubrange(start + 148..<start + 149 + sum.count, with: sum + [0])
  }
  return bytes
}

/// Unpacks the input as a layer, and again on top of itself. Nothing may appear beside the layers.
private func unpack(_ bytes: [UInt8]) {
  defer { try? Files.removeTree(folder) }
  var limits = ImageLimits()
  (limits.imageBytes, limits.imageEntries) = (1 << 20, 1000)
  var lower: [String] = []
  for name in ["lower", "upper"] {
    var pending: [UInt8]? = bytes
    guard let source = try? Decompressor.decompressing({ pending.take() ?? [] }) else { return }
    let result = try? LayerUnpacker.unpack(source, in: "\(folder)/\(name)", budget: ImageBudget(limits)) { lower }
    let names = (try? FileDescriptor.open("\(folder)/\(name)", .directory).entries().map(\.name)) ?? []
    precondition(Set(names).isSubset(of: ["fs"]))
    if result == nil { return }
    lower.append("\(folder)/\(name)/fs")
  }
}
