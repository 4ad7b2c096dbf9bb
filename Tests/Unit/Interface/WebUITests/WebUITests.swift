import Codec
import HTTP
import Testing

@testable import WebUI

private func request(_ method: HTTPMethod, _ target: String, _ headers: HTTPHeaders = [:]) throws -> HTTPRequest {
  var headers = headers
  headers["Host"] = "agent:4646"
  return HTTPRequest(method: method, target: try HTTPTarget(parsing: target), headers: headers)
}

private func text(_ response: HTTPResponse) -> String {
  guard case .bytes(let bytes) = response.body else { return "" }
  return String(decoding: bytes, as: UTF8.self)
}

@Suite struct ServingTests {
  private func ui(_ configuration: UIConfiguration = UIConfiguration(), isBuilt: Bool = true) -> WebUI {
    let all = ["index.html": "<meta content=\"SERAI_SETTINGS\">", "assets/a.js": "script"]
    let files = UIFiles { name, acceptsGzip in isBuilt ? all[name].map { (Array($0.utf8), acceptsGzip) } : nil }
    return WebUI(configuration, files: files, region: "global", enforcesACLs: false)
  }

  @Test func everyPageIsTheDocumentWithEscapedSettings() throws {
    var configuration = UIConfiguration()
    configuration.label.text = "\"><b>"
    let page = ui(configuration).respond(to: try request(.get, "/ui/jobs/a.js@default"))
    #expect(page.status == .ok && text(page).contains("%22%3E%3Cb%3E") && !text(page).contains("<b>"))
    #expect(page.headers["Content-Security-Policy"]?.hasPrefix("default-src 'none'; script-src 'self';") == true)
  }

  @Test func assetsAreCachedAndCompressedOnRequest() throws {
    let asset = ui().respond(to: try request(.get, "/ui/assets/a.js", ["Accept-Encoding": "br, gzip"]))
    #expect(
      asset.headers["Content-Encoding"] == "gzip" && asset.headers["Cache-Control"]?.contains("immutable") == true)
    #expect(ui().respond(to: try request(.get, "/ui/assets/a.js")).headers["Content-Encoding"] == nil)
    #expect(ui().respond(to: try request(.get, "/ui/assets/b.js")).status == .notFound)
  }

  @Test func theRootLeadsToTheUIAndTheAPIIsLeftAlone() throws {
    #expect(ui().respond(to: try request(.get, "/?ott=1")).headers["Location"] == "/ui/?ott=1")
    #expect(ui().handling(of: try request(.get, "/v1/jobs")) == nil)
    #expect(ui().handling(of: try request(.get, "//v1/jobs")) == nil)
  }

  @Test func aMissingUISaysWhy() throws {
    var configuration = UIConfiguration()
    configuration.enabled = false
    #expect(text(ui(configuration).respond(to: try request(.get, "/ui/assets/a.js"))).contains("disabled"))
    #expect(text(ui(isBuilt: false).respond(to: try request(.get, "/ui/"))).contains("make build"))
  }

  @Test func aConfiguredDirectiveReplacesOnlyItsOwnDefault() {
    var configuration = UIConfiguration()
    configuration.contentSecurityPolicy = ["FrameAncestors": ["https://a\r\nhttps://b"]]
    #expect(configuration.policyHeader.contains("form-action 'none'; frame-ancestors https://a https://b; base-uri"))
  }
}

@Suite struct CrossOriginTests {
  private func isRefused(_ method: HTTPMethod, _ path: String, _ headers: HTTPHeaders, allowed: String? = nil) throws
    -> Bool
  {
    let configured = allowed.map { ["Access-Control-Allow-Origin": $0] } ?? [:]
    return CrossOriginGuard(responseHeaders: configured).refusal(of: try request(method, path, headers)) != nil
  }

  @Test(arguments: ["http://other", "http://agent:4647", "http://agent:4646.other", "null"])
  func anotherOriginChangesNothing(_ origin: String) throws {
    #expect(try isRefused(.post, "/v1/jobs", ["Origin": origin]))
    #expect(try isRefused(.post, "/v1/jobs", ["Origin": origin], allowed: "http://friend"))
    #expect(try !isRefused(.get, "/v1/jobs", ["Origin": origin]))
  }

  @Test func programsTheUIAndAllowedOriginsDo() throws {
    #expect(try !isRefused(.post, "/v1/jobs", [:]))
    #expect(try !isRefused(.post, "/v1/jobs", ["Origin": "https://agent:4646"]))
    #expect(try !isRefused(.post, "/v1/jobs", ["Origin": "https://proxy", "Sec-Fetch-Site": "same-origin"]))
    #expect(try !isRefused(.delete, "/v1/job/a", ["Origin": "http://friend"], allowed: "http://friend"))
  }

  @Test(arguments: ["/v1/client/gc", "//v1/client/gc", "/v1/client/allocation/1/gc"])
  func anImageCollectsNoGarbage(_ path: String) throws {
    #expect(try isRefused(.get, path, ["User-Agent": "Mozilla/5.0"]))
    #expect(try !isRefused(.get, path, ["User-Agent": "curl/8"]))
  }
}
