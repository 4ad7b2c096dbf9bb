import Codec
import Model
import Testing

@testable import State

@Suite struct ListedNameTests {
  @Test func aNameIsFoundUnderEveryGlobThatMatchesItUntilThatIsReplaced() {
    var index = ListedNameIndex()
    for (namespace, globs) in ["shop": ["shop-*", "shop-*-x"], "data": ["*-db", "cache"], "one": ["shop-db"]] {
      index[namespace] = ListedNames(globs: globs.map { Glob($0) }, isConfined: false)
    }
    #expect(index.namespaces(listing: "shop-db") == ["shop", "data", "one"])
    #expect(index.namespaces(listing: "cache") == ["data"])
    #expect(index.namespaces(listing: "caches").isEmpty)

    index["shop"] = ListedNames(globs: [Glob("caches")], isConfined: false)
    index["one"] = nil
    #expect(index.namespaces(listing: "shop-db") == ["data"])
    #expect(index.namespaces(listing: "caches") == ["shop"])
  }
}
