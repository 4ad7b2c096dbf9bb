// The libFuzzer target of the gRPC module: `make fuzz NAME=grpc`. A message that decodes must encode to a fixed point.

@testable import GRPC

private struct Tree: ProtoMessage {
  var number: Int32 = 0
  var text: String = ""
  var bytes: [UInt8] = []
  var numbers: [Int64] = []
  var reals: [Double] = []
  var map: [String: String] = [:]
  var empty: ProtoEmpty?
  var children: [Tree] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &number)
    v.field(2, &text)
    v.field(3, &bytes)
    v.field(4, &numbers)
    v.field(5, &reals)
    v.field(6, &map)
    v.field(7, &empty)
    v.field(8, &children)
  }
}

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  let bytes = Array(UnsafeBufferPointer(start: data, count: size))
  if let tree = try? Protobuf.decode(Tree.self, from: bytes) {
    let encoded = Protobuf.encode(tree)
    precondition((try? Protobuf.decode(Tree.self, from: encoded)).map { Protobuf.encode($0) } == encoded)
  }
  var reader = ResponseReader()
  reader.header(":status", Array("200".utf8))
  reader.header("grpc-status", Array(bytes.prefix(2)))
  reader.header("grpc-message", bytes)
  _ = try? reader.data(Array(bytes.prefix(size / 2)))
  _ = try? reader.data(Array(bytes.dropFirst(size / 2)))
  _ = reader.status(reset: nil).description
  return 0
}
