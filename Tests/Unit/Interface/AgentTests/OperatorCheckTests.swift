import HTTP
import Testing

@testable import Agent

@Suite struct OperatorCheckTests {
  private func isFirstHand(_ more: [String: String]) throws -> Bool {
    var headers: HTTPHeaders = ["Host": "127.0.0.1:4646"]
    for (name, value) in more { headers[name] = value }
    return OperatorCheck.isFirstHand(HTTPRequest(method: .get, target: try HTTPTarget(parsing: "/"), headers: headers))
  }

  @Test(arguments: [
    [:], ["Host": "LocalHost:4646"], ["Host": "[::1]:4646"],
    ["Origin": "http://127.0.0.1:4646", "Sec-Fetch-Site": "same-origin"],
  ])
  func programsAndTheUIAskFirstHand(headers: [String: String]) throws { #expect(try isFirstHand(headers)) }

  @Test(arguments: [
    ["Host": "serai.example.com"], ["Host": "127.0.0.1.example.com"], ["Host": ""], ["X-Forwarded-For": "10.0.0.9"],
    ["forwarded": "for=10.0.0.9"], ["X-Real-IP": "10.0.0.9"], ["Via": "1.1 proxy"], ["Origin": "http://127.0.0.1:8080"],
    ["Origin": "null"], ["Sec-Fetch-Site": "cross-site"],
  ])
  func proxiesAndForeignPagesDoNot(headers: [String: String]) throws { #expect(try !isFirstHand(headers)) }

  @Test func theUnixSocketStandsOnlyForAddressesOfTheAgent() {
    func addresses(bind: String, tls: Bool = false, port: UInt16 = 4646) -> [String] {
      var configuration = AgentConfiguration()
      configuration.bindAddr = bind
      configuration.tls.enableHTTP = tls
      return Settings(configuration, isDevelopment: false, version: "0").operatorAddresses(port: port).map(\.address)
    }
    #expect(addresses(bind: "10.0.0.1") == ["http://10.0.0.1:4646"])
    #expect(addresses(bind: "10.0.0.1", tls: true) == ["https://10.0.0.1:4646"])
    #expect(addresses(bind: "0.0.0.0", tls: true).contains("http://127.0.0.1:4646"))
    #expect(addresses(bind: "127.0.0.1", tls: true, port: 5646) == [])
  }
}
