import Digests
import HTTP
import Testing

@testable import Artifact

@Suite struct ArtifactSourceTests {
  @Test func aURLIsTakenApart() throws {
    let source = try ArtifactSource(
      "https://example.org/dir/app-1.2.tar.gz//app/bin?checksum=sha256:\(String(repeating: "ab", count: 32))&token=x",
      options: [:])
    #expect(source.origin == .http(url: "https://example.org/dir/app-1.2.tar.gz?token=x"))
    #expect(
      source.fileName == "app-1.2.tar.gz" && source.packing == .archive && source.subdirectory == EntryPath("app/bin"))
    #expect(source.checksum?.expectation == .digest(.sha256, [UInt8](repeating: 0xAB, count: 32)))
  }

  @Test func optionsWinAndOthersBelongToTheRequest() throws {
    let source = try ArtifactSource(
      "http://h:1/a.zip?archive=zip", options: ["archive": "false", "filename": "tool", "version": "3"])
    #expect(
      source.packing == .none && source.fileName == "tool" && source.origin == .http(url: "http://h:1/a.zip?version=3"))
  }

  @Test(arguments: [
    ("http://h/a.tgz", ArtifactSource.Packing.archive), ("http://h/a.tar.zst", .archive), ("http://h/a.zip", .archive),
    ("http://h/tool.gz", .compressed(.gzip)), ("http://h/tool.xz", .compressed(.xz)),
    ("http://h/tool", .none), ("http://h/.gz", .none), ("http://h/x?archive=tar.gz", .archive),
  ]) func thePackingIsKnownByTheName(_ url: String, _ packing: ArtifactSource.Packing) throws {
    #expect(try ArtifactSource(url, options: [:]).packing == packing)
  }

  /// Advisories: CVE-2022-41606, CVE-2024-3817.
  @Test(arguments: [
    "", "relative/path", "hg::https://example.org/x", "s3::https://s3.amazonaws.com", "git::ext://x",
    "git::https://h/x?ref=--help", "git::https://h/x?depth=many", "git::https://h/x?sshkey=!",
    "git::https://h/x?branch=a", "s3://b/k?region=a/b", "http://h/x?filename=a/%CC%81b", "http://h/a.zip//%2E%2E",
    "http://h/a%00", "ftp://h/x", "s3::", "s3://", "gcs::", "gcs::https://www.googleapis.com",
    "git::ssh://-oX/x",
    "http://h/a.tar.gz//../x", "http://h/x?checksum=sha256:12", "http://h/x?checksum=crc32:00000000",
  ]) func whatIsNotUnderstoodIsRefused(_ url: String) {
    #expect(throws: ArtifactError.self) { try ArtifactSource(url, options: [:]) }
  }

  @Test func checksumsAreFoundInLists() {
    let digits = String(repeating: "0f", count: 32)
    let expected = Checksum.Expectation.digest(.sha256, [UInt8](repeating: 0x0F, count: 32))
    for list in [
      "\(digits)  app.zip\n", "aa  other\n\(digits) *app.zip\n", "\(digits)  ./dist/app.zip\n",
      "SHA256 (app.zip) = \(digits)\n", "\(digits)\n",
    ] { #expect(Checksum.find("app.zip", inList: list)?.expectation == expected, "\(list)") }
    #expect(Checksum.find("app.zip", inList: "\(digits)  other.zip\n\(digits)  more.zip\n") == nil)
  }

  @Test func pathsAndOptionsArePercentEncoded() throws {
    let source = try ArtifactSource("http://h/a b/%C3%A9é%?x=1 2&sig=old", options: ["sig": "ab+c&d==", "é": "%20"])
    #expect(source.origin == .http(url: "http://h/a%20b/%C3%A9%C3%A9%25?x=1%202&sig=ab%2Bc%26d%3D%3D&%C3%A9=%2520"))
    #expect(source.fileName == "éé%")
    #expect(try ArtifactSource("file:///a%20b", options: [:]).origin == .hostFile(path: "/a b"))
    #expect(try ArtifactSource("/a%20b", options: [:]).origin == .hostFile(path: "/a%20b"))
  }

  @Test(arguments: [
    ("git::https://example.org/x.git//a/b?ref=v1", "https://example.org/x.git", "a/b"),
    ("github.com/owner/repo/docs", "https://github.com/owner/repo.git", "docs"),
    ("gitlab.com/group/inner/repo.git//docs", "https://gitlab.com/group/inner/repo.git", "docs"),
    ("git@example.org:owner/repo.git//docs", "ssh://git@example.org/owner/repo.git", "docs"),
    ("git::me@example.org/repo", "ssh://me@example.org/repo", ""),
    ("git::ssh://git@example.org:2222/repo", "ssh://git@example.org:2222/repo", ""),
    ("git://example.org/repo", "git://example.org/repo", ""),
  ]) func repositoriesAreRecognised(_ text: String, _ url: String, _ subdirectory: String) throws {
    let source = try ArtifactSource(text, options: [:])
    guard case .git(let repository) = source.origin else { throw ArtifactError(.invalid, "\(source.origin)") }
    #expect(repository.url == url && source.subdirectory == EntryPath(subdirectory))
  }

  @Test(arguments: [
    ("s3::https://s3.amazonaws.com/b/k", "https://s3.us-east-1.amazonaws.com/b/k"),
    ("s3::https://s3-eu-west-1.amazonaws.com/b/k", "https://s3-eu-west-1.amazonaws.com/b/k"),
    ("my.b.s3.eu-west-1.amazonaws.com/d/k", "https://s3.eu-west-1.amazonaws.com/my.b/d/k"),
    ("s3://b.s3-eu-west-1.amazonaws.com/k", "https://s3-eu-west-1.amazonaws.com/b/k"),
    ("s3://b/a+b c?region=eu-north-1", "https://s3.eu-north-1.amazonaws.com/b/a%2Bb%20c"),
    ("s3::http://127.0.0.1:9000/b/k", "http://127.0.0.1:9000/b/k"),
    ("gcs::https://www.googleapis.com/storage/v1/b/d/k", "https://storage.googleapis.com/b/d/k"),
    ("www.googleapis.com/storage/v1/b/k", "https://storage.googleapis.com/b/k"),
    ("gs://b/k", "https://storage.googleapis.com/b/k"),
    ("gcs::http://127.0.0.1:9000/storage/v1/b/k", "http://127.0.0.1:9000/b/k"),
  ]) func objectsAreRecognised(_ text: String, _ url: String) throws {
    guard case .objectStore(let location) = try ArtifactSource(text, options: [:]).origin else {
      throw ArtifactError(.invalid, text)
    }
    var limits = ArtifactLimits()
    limits.environment = ["GOOGLE_OAUTH_ACCESS_TOKEN": "token"]
    let context = FetchContext(what: text, limits: limits, isInsecure: false, isCancelled: { false })
    // The request is only built.
    let request = try ObjectStore(location, context).request(key: location.key, query: [:])
    #expect(request.url == url)
    #expect((request.headers["Authorization"] == "Bearer token") == url.hasPrefix("https://storage.googleapis.com/"))
  }

  @Test func pathsAreComparedAsBytes() {
    #expect(EntryPath("./a//b").description == "a/b" && EntryPath("/etc/passwd").description == "etc/passwd")
    #expect(EntryPath("app/bin/x").relative(to: EntryPath("app/bin")) == EntryPath("x"))
    #expect(EntryPath("app/binary").relative(to: EntryPath("app/bin")) == nil)
    #expect(EntryPath("a/../../b").leavesRoot && EntryPath("../\u{301}x").leavesRoot)
    for (link, target, isMade) in [
      ("bin/npm", "../lib/npm", true), ("a", "/x", true), ("npm", "../lib", false), ("a/b/c", "../../../etc", false),
    ] { #expect(Extraction.isAcceptable(link: EntryPath(link), to: Array(target.utf8)) == isMade) }
  }
}
