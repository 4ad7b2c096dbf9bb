import Testing

@testable import HTTP

/// Which proxy and which redirections a request takes. `ProxyTests` of the integration tests has a real proxy.
@Suite struct RouteTests {
  @Test(arguments: [
    ("*", "https://a.test", true), ("a.test", "https://A.test.", true), ("a.test", "https://b.a.test:1", true),
    ("a.test", "https://ba.test", false), (".a.test", "http://a.test", true), ("*.a.test", "http://b.a.test", true),
    ("x, a.test:443", "https://a.test", true), ("a.test:443", "http://a.test", false), (".", "http://a.test", false),
    ("10.0.0.0/8", "http://u:p@10.1.2.3:1", true), ("10.0.0.0/8", "http://11.1.2.3", false),
    ("2.3", "http://10.1.2.3", false), ("10.1.2.3:80", "http://10.1.2.3", true),
    ("fd00::/8", "http://[fd00::1]:1", true),
    ("fd00::1", "http://[fd00:0::1]", true), ("[fd00::1]:1", "http://[fd00::1]:2", false),
    ("", "http://localhost:1", true), ("", "https://[::1]", true), ("", "http://a.test", false),
  ])
  func exceptions(list: String, url: String, isDirect: Bool) {
    let settings = ProxySettings { ["ALL_PROXY": "p:1", "NO_PROXY": list][$0] }
    #expect(settings.proxy(for: url) == (isDirect ? nil : "p:1"))
  }

  @Test(arguments: [("http://me@corp:p@ss@p:1", "http://me%40corp:p%40ss@p:1"), ("u:p%40@p:1", "u:p%40@p:1")])
  func credentialsEndAtTheLastAtSign(written: String, used: String) {
    let settings = ProxySettings { ["all_proxy": written][$0] }
    #expect(["http://h", "https://h"].map(settings.proxy) == [used, used])
  }

  @Test func eachSchemeHasItsVariables() {
    let settings = ProxySettings {
      ["HTTP_PROXY": "a", "http_proxy": "", "https_proxy": "b", "HTTPS_PROXY": "c", "no_proxy": "*.x:80"][$0]
    }
    #expect(["http://h", "HTTPS://h"].map(settings.proxy) == ["a", "b"])
    #expect(
      settings.variables(for: "http://git.x/r") == [
        "http_proxy": "a", "https_proxy": "b", "no_proxy": "*.x:80,127.0.0.1,::1,git.x",
      ])
    #expect(ProxySettings { ["http_proxy": "a"][$0] }.proxy(for: "https://h") == nil)
  }

  @Test(arguments: [
    ("/a b/é", "https://u:p@a/a%20b/%C3%A9", true), ("https://A:443/x", "https://u:p@A:443/x", true),
    ("http://a/x", "http://a/x", false), ("https://a:1/x", "https://a:1/x", false), ("//b/x", "https://b/x", false),
  ])
  func credentialsStayWithTheirServerAndWithTLS(location: String, url: String, keeps: Bool) throws {
    var request = HTTPClientRequest(url: "https://u:p@a/", headers: ["Authorization": "secret"])
    request.maxRedirects = 1
    let head = HTTPClientResponseHead(status: HTTPStatus(308), headers: ["Location": location])
    var route = RequestRoute(request, HTTPClientConfiguration())
    #expect(try !route.ends(with: head))
    #expect(route.request.url == url && (route.request.headers["Authorization"] != nil) == keeps)
    #expect(throws: HTTPClientError.self) { try route.ends(with: head) }
    request.followsToPlainHTTP = false
    route = RequestRoute(request, HTTPClientConfiguration())
    #expect(((try? route.ends(with: head)) == nil) == url.hasPrefix("http:"))
  }

  @Test func interimResponsesAndTrailersAreNotTheHead() {
    var parser = ResponseHeadParser()
    let lines = ["HTTP/1.1 103 Early Hints", "A: 1", "", "HTTP/1.1 403 Forbidden", "B: 2", "", "C: 3", ""]
    #expect(lines.compactMap { parser.add($0 + "\r\n")?.status } == [.forbidden])
    #expect(parser.latest.headers == ["B": "2"])
  }
}
