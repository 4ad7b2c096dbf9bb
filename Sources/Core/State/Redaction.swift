public import Codec

extension StateReader {
  /// The same state with every row replaced by what its table allows others to see, for saving as a snapshot.
  public func withoutSecrets() -> StateReader {
    var copy: StateReader = self
    // The pieces of an unfinished restore are opaque bytes that may hold anything.
    copy.staged = nil
    // No token of the copy is of any use, so a cluster that is restored from it must be able to make a first one.
    (copy.aclTokensBySecret, copy.aclBootstrapIndex) = (OrderedTable(), 0)
    for table in Table.stored { table.removeSecrets(from: &copy) }
    return copy
  }

  /// The state's index and, under each table's name, its rows without their secrets.
  /// - Parameter isWanted: selects records; nil for all, and for the labels of secret ones.
  public func printed(where isWanted: ((any Record) -> Bool)? = nil) throws(CodecError) -> JSONObject {
    var tables: JSONObject = ["Index": .int(Int64(clamping: index))]
    for table in Table.stored { tables[table.name] = .array(try table.printedRows(in: self, where: isWanted)) }
    return tables
  }
}

extension StateTable {
  fileprivate static func removeSecrets(from reader: inout StateReader) {
    var kept = OrderedTable<Key, Row>()
    for (key, row) in reader.tables[keyPath: rows] {
      if let shown = withoutSecrets(row) { kept.set(key, shown) }
    }
    reader.tables[keyPath: rows] = kept
  }

  fileprivate static func printedRows(in reader: StateReader, where isWanted: ((any Record) -> Bool)?)
    throws(CodecError) -> [JSONValue]
  {
    var values: [JSONValue] = []
    for (key, row) in reader.tables[keyPath: rows] {
      if let shown = withoutSecrets(row) {
        if let isWanted, (printed(shown) as? any Record).map(isWanted) != true { continue }
        values.append(try JSON.decode(JSONValue.self, from: JSON.encode(printed(shown))))
      } else if isWanted == nil, let label = printed(secretAt: key) {
        values.append(.string(label))
      }
    }
    return values
  }
}
