// The libFuzzer target of the encodings: `make fuzz NAME=records`. The first byte says whether the others are read as the binary
// format or as JSON. The model is not in it: with its hundreds of records the target took a quarter of an hour to build.

import Codec

/// Fields of every kind, and records in each place where one can be.
private struct Everything: Record {
  var number = 0
  var large: UInt64 = 0
  var truth = false
  var fraction = 0.0
  var text = ""
  var texts: [String] = []
  var maybe: String?
  var identifier = Identifier.none
  var time = Timestamp.zeroValue
  var length = Nanoseconds.zero
  var bytes = Blob()
  var children: [Everything] = []
  var named: [String: Everything] = [:]
  @Indirect var one: Everything?

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Number", &number)
    v.field(2, "Large", &large)
    v.field(3, "Truth", &truth)
    v.field(4, "Fraction", &fraction)
    v.field(5, "Text", &text)
    v.field(6, "Texts", &texts)
    v.field(7, "Maybe", &maybe)
    v.field(8, "Identifier", &identifier)
    v.field(9, "Time", &time)
    v.field(10, "Length", &length)
    v.field(12, "Bytes", &bytes)
    v.field(20, "Children", &children)
    v.field(21, "Named", &named)
    v.field(22, "One", &_one)
  }
}

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  guard size > 1 else { return 0 }
  let bytes = Array(UnsafeBufferPointer(start: data + 1, count: size - 1))
  let isBinary = data[0] % 2 == 0
  guard
    let value = try? isBinary ? Binary.decode(Everything.self, from: bytes) : JSON.decode(Everything.self, from: bytes)
  else { return 0 }
  // What can be read can be written, and reads as the same again: by its bytes, as a number that is none is not equal to itself.
  let written = Binary.encode(value)
  guard let again = try? Binary.decode(Everything.self, from: written) else {
    preconditionFailure("what was written cannot be read")
  }
  precondition(Binary.encode(again) == written, "what was written and read is something else")
  return 0
}
