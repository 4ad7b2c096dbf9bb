import Codec
import HTTP
import Testing

@testable import CommandLine

@Suite struct UIGateTests {
  private var gate = UIGate(cookieName: "c")
  private let printed: UIGate.Pass
  private let launched: UIGate.Pass

  init() {
    var random = SystemRandomNumberGenerator()
    printed = UIGate.Pass(isForOneBrowser: false, using: &random)
    launched = UIGate.Pass(isForOneBrowser: true, using: &random)
    gate.passes = [printed, launched]
  }

  /// The name of the verdict.
  private mutating func judge(_ target: String, _ headers: HTTPHeaders = [:], _ method: HTTPMethod = .get) throws
    -> String
  {
    var headers = headers
    if headers["Host"] == nil { headers["Host"] = "127.0.0.1:8646" }
    let request = HTTPRequest(method: method, target: try HTTPTarget(parsing: target), headers: headers)
    return String("\(gate.judge(request))".prefix { $0 != "(" })
  }

  @Test mutating func theAPINeedsTheKeyAndNoOtherSecretWillDo() throws {
    #expect(try judge("/v1/jobs", [UIGate.keyHeader: "\(printed.key)"], .post) == "api")
    #expect(try judge("/v1/exec?proxy_key=\(launched.key)") == "api")
    for wrong in ["", "x", "\(Identifier.none)", "\(printed.cookie)", "\(printed.link)"] {
      #expect(try judge("/v1/jobs?pass=\(wrong)", [UIGate.keyHeader: wrong, "Cookie": "c=\(wrong)"]) == "refuse")
    }
  }

  @Test mutating func theCookieOpensOnlyPages() throws {
    let cookie: HTTPHeaders = ["Cookie": "other=1; c=stale; c=\(printed.cookie)"]
    for page in ["/", "/ui/", "/ui/jobs/a%2Fb@default", "/ui/assets/main.js"] {
      #expect(try judge(page, cookie) == "page")
      #expect(try judge(page) == "refuse")
    }
    for target in ["/v1/jobs", "/ui/../v1/jobs", "/ui/%2e%2e/v1/jobs", "/ui/..%2Fv1/jobs", "//v1/jobs", "/uix"] {
      #expect(try judge(target, cookie) == "refuse", "\(target)")
    }
    #expect(try judge("/ui/", cookie, .post) == "refuse")
  }

  @Test mutating func foreignHostsAndOriginsAreRefusedEvenWithTheKey() throws {
    let target = "/v1/jobs?proxy_key=\(printed.key)"
    for host in ["localhost:9000", "[::1]:9000", "127.0.0.1"] {
      #expect(try judge(target, ["Host": host, "Origin": "http://" + host, "Sec-Fetch-Site": "same-origin"]) == "api")
    }
    let foreign: [HTTPHeaders] = [
      ["Host": "rebound.test:8646"], ["Host": "localhost.rebound.test"], ["Host": ""], ["Origin": "null"],
      ["Origin": "http://127.0.0.1:8081"], ["Sec-Fetch-Site": "same-site"],
      ["Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": "document"],
    ]
    for headers in foreign { #expect(try judge(target, headers) == "refuse", "\(headers)") }
    var visit: HTTPHeaders = ["Cookie": "c=\(printed.cookie)", "Sec-Fetch-Site": "cross-site"]
    for (destination, verdict) in [("document", "page"), ("iframe", "refuse"), ("script", "refuse")] {
      visit["Sec-Fetch-Dest"] = destination
      #expect(try judge("/ui/settings/tokens?code=1", visit) == verdict)
    }
  }

  @Test mutating func aSecondBrowserEndsOnlyTheLinkThatIsForOne() throws {
    #expect(try judge("/ui/?pass=\(launched.link)") == "welcome")
    #expect(try judge("/ui/?pass=\(launched.link)", ["Cookie": "c=\(launched.cookie)"]) == "page")
    #expect(try judge("/ui/?pass=\(launched.link)") == "revoke")
    #expect(try judge("/v1/jobs?proxy_key=\(launched.key)") == "refuse")
    for _ in 0..<2 { #expect(try judge("/ui/?pass=\(printed.link)") == "welcome") }
  }
}
