extension FunctionSets {
  /// The functions of sprig under the names that consul-template gives them: `sprig_upper`, `sprig_dict`, …
  ///
  /// Only `getHostByName` is left out, as in Nomad. Random strings come from the host's random bytes and times from its
  /// clock. The local time zone is UTC, and no other zone is known.
  public static let sprig: [ByteString: TemplateFunction] = {
    var table = FunctionTable(prefix: "sprig_")
    addSprigText(&table)
    addSprigCases(&table)
    addSprigNumbers(&table)
    addSprigLists(&table)
    addSprigMaps(&table)
    addSprigDefaults(&table)
    addSprigEncoding(&table)
    addSprigTime(&table)
    addSprigTypes(&table)
    addSprigPaths(&table)
    addSprigHost(&table)
    addSprigPatterns(&table)
    addSprigVersions(&table)
    addSprigURLs(&table)
    addSprigSecrets(&table)
    addSprigCertificates(&table)
    return table.functions
  }()
}
