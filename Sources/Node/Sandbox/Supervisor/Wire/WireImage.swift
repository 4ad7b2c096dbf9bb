import Isolation

extension ImageRoot: WireValue {
  func encode(to w: inout WireWriter) {
    for layer in layers { w.field(1, layer) }
    for group in additionalGroups { w.field(2, group) }
    w.field(3, showsSystemPaths)
    w.field(4, isPrivileged)
    if isHardened { w.field(7, true) }
    w.field(5, keepsInputOpen)
    w.field(6, hasTerminal)
    if let marker { w.field(20, marker) }
    if let runsc { w.field(30, runsc) }
  }
  init(from r: WireReader) throws(WireError) {
    self.init(layers: try r.strings(1))
    additionalGroups = try r.strings(2)
    showsSystemPaths = try r.bool(3)
    isPrivileged = try r.bool(4)
    isHardened = try r.bool(7)
    keepsInputOpen = try r.bool(5)
    hasTerminal = try r.bool(6)
    marker = try r.optionalString(20)
    runsc = try r.optionalString(30)
  }
}
