import Log
import Testing

@Suite struct URLCredentialsTests {
  @Test(arguments: [
    ("proxy 'http://me:p@ss@proxy:3128' failed", "proxy 'http://<redacted>@proxy:3128' failed"),
    ("https://token@a/x and socks5://u:p/q#r@b", "https://<redacted>@a/x and socks5://<redacted>@b"),
    ("https://a:5000/app@sha256:1 me@example.org", "https://a:5000/app@sha256:1 me@example.org"),
    ("http://[::1]/a@b unix://@abstract ://", "http://[::1]/a@b unix://@abstract ://"),
  ]) func onlyCredentialsAreReplaced(text: String, expected: String) {
    #expect(URLCredentials.redacted(in: text) == expected)
    let line = LogLine(seconds: 0, milliseconds: 0, level: .info, module: "", message: text, fields: [("url", text)])
    #expect(line.message == expected && line.fields[0].value == expected)
  }
}
